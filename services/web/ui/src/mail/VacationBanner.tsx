import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call } from "../jmap/client";
import { onChange } from "../jmap/push";
import { useLoad } from "../shared/hooks";
import { href } from "../shared/router";
import { t } from "./messages";
import { painted } from "./paint";
import { isSettings, isVisible } from "./view";

interface Period {
  isEnabled: boolean;
  fromDate: string | null;
  toDate: string | null;
}

async function isReplying(): Promise<boolean> {
  await painted;
  const properties = ["isEnabled", "fromDate", "toDate"];
  const { list } = await call<{ list: [Period] }>("VacationResponse/get", { properties });
  const [{ isEnabled, fromDate, toDate }] = list;
  const isPast = (date: string): boolean => Date.parse(date) <= Date.now();
  return isEnabled && (!fromDate || isPast(fromDate)) && !(toDate && isPast(toDate));
}

export function VacationBanner(): JSX.Element | null {
  // The push of a change can take 30 s, so leaving the settings loads it again.
  const { data, reload } = useLoad(isReplying, String(isSettings.value));
  // The start and the end of the period send no push.
  useEffect(() => isVisible.subscribe((is) => is && reload()), []);
  useEffect(() => onChange("VacationResponse", reload), []);
  if (!data || isSettings.value) return null;
  return (
    <div class="notice tone-info">
      {t.vacationOn} <a href={href(["settings", "vacation"])}>{t.vacationSettings}</a>
    </div>
  );
}
