import { stored } from "../shared/stored";

export const DENSITIES = ["comfortable", "compact"] as const;
export type Density = (typeof DENSITIES)[number];

/** The browser remembers the account's preference, so that the first paint has it. */
export const densityChoice = stored<Density>("density", DENSITIES);
