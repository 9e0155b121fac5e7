import type { Catalogues } from "../../shared/i18n";
import type { ConsoleTexts } from "./texts";

export const CATALOGUES: Catalogues<ConsoleTexts> = { it: () => import("./it") };
