import type { JSX } from "preact";
import { count, formatTime } from "../../shared/format";
import { locale, messages } from "../../shared/i18n";
import { Await, Notice } from "../../shared/Status";
import { sum, useGet, useRefresh } from "../api";
import { Chart } from "../Chart";
import { DAY } from "../duration";
import { Figures } from "../Figures";
import { Period, period } from "../Filters";
import { text } from "../messages";
import { Page } from "../Page";
import type { Schemas } from "../types";
import { UnavailableShards } from "./Messages";
import { flowQuery, flowTime } from "./Overview";
import { SpamChecks } from "./SpamChecks";

export const own = messages("spamPage", {
  rates: "Junk rate",
  deliveries: "Deliveries to mailboxes",
  junk: "To Junk",
  other: "To other folders",
  corrections: "Users’ corrections in the last 30 days",
  byDay: "Corrections by day",
  intoJunk: "Moved into Junk",
  outOfJunk: "Moved out of Junk",
});

const DAYS = [7, 1, 30] as const;

function share({ junk, other }: Schemas["JunkCounts"]): string {
  if (junk + other === 0) return "–";
  return (junk / (junk + other)).toLocaleString(locale(), { style: "percent", maximumFractionDigits: 1 });
}

function Rates(): JSX.Element {
  const rates = useRefresh(useGet<Schemas["JunkRates"]>(["spam", "rates"], flowQuery(period(DAYS))), 5);
  const series = (["other", "junk"] as const).map((key) => ({ key, label: own[key] }));
  return (
    <section class="stack" aria-label={own.rates}>
      <div class="page-head">
        <h2>{own.rates}</h2>
        <div class="actions">
          <Period choices={DAYS} />
        </div>
      </div>
      <Await value={rates}>
        {({ totals, buckets, counting, unavailableShards }) => (
          <>
            <Figures
              figures={[
                [own.rates, share(totals)],
                [own.junk, count(totals.junk)],
                [own.other, count(totals.other)],
              ]}
            />
            {counting && <Notice>{text.counting}</Notice>}
            <UnavailableShards shards={unavailableShards} />
            <Chart label={own.deliveries} series={series} buckets={buckets} time={flowTime} />
          </>
        )}
      </Await>
    </section>
  );
}

function Corrections({ days }: { days: Schemas["Corrections"][] }): JSX.Element {
  const series = (["intoJunk", "outOfJunk"] as const).map((key) => ({ key, label: own[key] }));
  const today = Math.max(Math.floor(Date.now() / DAY) * DAY, days.at(-1)?.at ?? 0);
  const buckets = Array.from({ length: 30 }, (_, index) => {
    const at = today - (29 - index) * DAY;
    return days.find((day) => day.at === at) ?? { at, intoJunk: 0, outOfJunk: 0 };
  });
  const time = (at: number): string => formatTime(at, { month: "short", day: "numeric", timeZone: "UTC" });
  return (
    <section class="stack" aria-label={own.corrections}>
      <h2>{own.corrections}</h2>
      <Figures figures={series.map(({ key, label }) => [label, count(sum(days, key))])} />
      {days.length > 0 && <Chart label={own.byDay} series={series} buckets={buckets} time={time} />}
    </section>
  );
}

export function Spam(): JSX.Element {
  const spam = useRefresh(useGet<Schemas["Spam"]>(["spam"]), 5);
  return (
    <Page title={text.spam} source={spam}>
      <Await value={spam}>{(status) => <SpamChecks status={status} onDone={spam.reload} />}</Await>
      <Rates />
      {spam.data?.training && <Corrections days={spam.data.training.corrections} />}
    </Page>
  );
}
