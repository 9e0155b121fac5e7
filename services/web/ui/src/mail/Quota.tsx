import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call } from "../jmap/client";
import { onChange } from "../jmap/push";
import type { GetResponse } from "../jmap/types";
import { count, size } from "../shared/format";
import { useLoad } from "../shared/hooks";
import { t } from "./messages";
import { painted } from "./paint";

interface Limit {
  resourceType: "octets" | "count";
  used: number;
  hardLimit: number;
}

const share = ({ used, hardLimit }: Limit): number => used / hardLimit;

/** Shows the limit that is nearest. */
export function Quota(): JSX.Element | null {
  const { data, reload } = useLoad(() => painted.then(() => call<GetResponse<Limit>>("Quota/get")));
  useEffect(() => onChange("Quota", reload), []);
  const [limit] = data?.list.toSorted((a, b) => share(b) - share(a)) ?? [];
  if (!limit) return null;
  const { used, hardLimit, resourceType } = limit;
  return (
    <div class={share(limit) >= 0.9 ? "quota is-full" : "quota"}>
      <progress value={used} max={hardLimit} aria-label={t.storage} />
      {resourceType === "octets" ? t.quota(size(used), size(hardLimit)) : t.quota(count(used), t.messages(hardLimit))}
    </div>
  );
}
