// English texts are with their features. Each other language is a catalogue, which loads when it is chosen.
import { batch, signal } from "@preact/signals";
import type { ConsoleTexts } from "../admin/languages/texts";
import type { Texts } from "../languages/texts";
import { stored } from "./stored";

export const LANGUAGE_CHOICES = ["auto", "en", "de", "es", "fr", "it"] as const;
export type Language = Exclude<(typeof LANGUAGE_CHOICES)[number], "auto">;
type Name = keyof Texts | keyof ConsoleTexts;
type Catalogue = Partial<Record<Name, object>>;
/** The translations that an application has. */
export type Catalogues<T = Catalogue> = Partial<Record<Language, () => Promise<T>>>;

/** The user's choice; "auto" follows the browser. */
export const languageChoice = stored<Language | "auto">("language", LANGUAGE_CHOICES);
/** The language on the screen. It changes once the catalogue has loaded. */
export const language = signal<Language>("en");
const catalogue = signal<Catalogue | undefined>(undefined);

function show(shown: Language, texts?: Catalogue): void {
  batch(() => {
    language.value = shown;
    catalogue.value = texts;
  });
  document.documentElement.lang = shown;
}

/** The server then sends the page that preloads this catalogue (`src/lib.rs`). */
function tellServer(choice: string): void {
  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API needs HTTPS
  document.cookie = `postino-language=${choice}; Path=/; Max-Age=31536000; SameSite=Lax`;
}

/** Follows the user's choice. Returns the loading of the first catalogue, which English does not need. */
export function translate(catalogues: Catalogues): Promise<void> | undefined {
  const isKnown = (tag: string): tag is Language => tag === "en" || tag in catalogues;
  let loading: Promise<void> | undefined;
  let hasChosen = false;
  languageChoice.subscribe((choice) => {
    hasChosen ||= choice !== "auto";
    if (hasChosen) tellServer(choice);
    const wanted = [choice, ...navigator.languages.map((tag) => tag.split("-")[0] ?? "")].find(isKnown) ?? "en";
    const loaded = catalogues[wanted]?.().catch(() => undefined);
    loading = loaded?.then((texts) => {
      if (choice === languageChoice.value) show(texts ? wanted : "en", texts);
    });
    if (!loading) show("en");
  });
  return loading;
}

/** The locale for Intl: the browser's regional variant of the language, if it has one. */
export function locale(): string {
  const chosen = language.value;
  return navigator.languages.find((tag) => tag.startsWith(`${chosen}-`) && /^[\w-]+$/.test(tag)) ?? chosen;
}

/**
 * A feature's texts. Each is a string, or a function of its arguments. Reading one subscribes to the language.
 * List a new name in `languages/texts.ts`.
 */
export function messages<T extends object>(name: Name, en: T): Readonly<T> {
  return new Proxy(en, { get: (_, key) => Reflect.get(catalogue.value?.[name] ?? en, key) });
}
