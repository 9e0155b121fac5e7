import type { Catalogues } from "../shared/i18n";
import type { Texts } from "./texts";

export const CATALOGUES: Catalogues<Texts> = {
  de: () => import("./de"),
  es: () => import("./es"),
  fr: () => import("./fr"),
  it: () => import("./it"),
};
