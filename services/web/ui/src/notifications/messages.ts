import { messages } from "../shared/i18n";
import { PUSH_TEXTS } from "./pushTexts";

export const t = messages("push", PUSH_TEXTS);
