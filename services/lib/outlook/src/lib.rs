//! Readers of PST and MSG files.
