//! The clients against scripted store nodes.

mod leader;
mod login;
mod skipping;
mod support;
mod upload;
