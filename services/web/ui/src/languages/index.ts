import type { Catalogues } from "../shared/i18n";
import type { Texts } from "./texts";

export const CATALOGUES: Catalogues<Texts> = {
  it: () => import("./it"),
};
