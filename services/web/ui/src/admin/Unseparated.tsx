import type { JSX } from "preact";
import { messages } from "../shared/i18n";
import { href } from "../shared/router";
import { Notice } from "../shared/Status";
import { useGet } from "./api";
import type { Schemas } from "./types";

export const own = messages("unseparated", {
  advice: (names: string) =>
    `These domains have different administrators, but their users can share with each other: ${names}.`,
  link: "Separate them into organisations.",
});

const SHOWN = 5;

export function Unseparated({ domains }: { domains?: string[] }): JSX.Element | null {
  if (!domains?.length) return null;
  const names = [...domains.slice(0, SHOWN), ...(domains.length > SHOWN ? ["…"] : [])];
  return (
    <Notice>
      {own.advice(names.join(", "))} <a href={href(["organisations"])}>{own.link}</a>
    </Notice>
  );
}

/** The same on another page. Only a global administrator can load it. */
export function OrganisationAdvice(): JSX.Element {
  return <Unseparated domains={useGet<Schemas["Organisations"]>(["organisations"]).data?.unseparated} />;
}
