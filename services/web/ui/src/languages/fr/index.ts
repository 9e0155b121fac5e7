// French, with "vous" and no-break spaces. Translated by a language model; no native speaker has reviewed it.
export * from "./calendar";
export * from "./compose";
export * from "./contacts";
export * from "./mail";
export * from "./offline";
export * from "./reading";
export * from "./settings";
export * from "./shared";
export * from "./shell";
