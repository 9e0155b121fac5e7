// The route #/calendar/VIEW/DATE.
import { computed, effect } from "@preact/signals";
import { href, navigate, route } from "../shared/router";
import { stored } from "../shared/stored";
import { isPhone } from "../shared/theme";
import type { Local } from "./api";
import { DAY, dateOf, isDate, midnight, monthStart, plus, today } from "./time";

export const VIEWS = ["day", "week", "month", "agenda"] as const;
export type View = (typeof VIEWS)[number];
/** A month shows at most six weeks. */
export const DAYS_IN = { day: 1, week: 7, month: 42, agenda: 30 };

const lastView = stored<View>("calendarView", [isPhone.value ? "day" : "week", ...VIEWS]);
const path = computed(() => (route.value.path[0] === "calendar" ? route.value.path : []));
const named = computed(() => VIEWS.find((name) => name === path.value[1]));
effect(() => {
  if (named.value) lastView.value = named.value;
});

export const view = computed(() => named.value ?? lastView.value);
export const shownDay = computed(() => {
  const date = path.value[2] ?? "";
  return isDate(date) ? midnight(date) : today();
});

export const calendarHref = (day: Local, wanted = view.value): string => href(["calendar", wanted, dateOf(day)]);
export const showDay = (day: Local): void => navigate(calendarHref(day));
export const showView = (wanted: View): void => navigate(calendarHref(shownDay.value, wanted));

export function turnPage(by: 1 | -1): void {
  const day = shownDay.value;
  showDay(view.value === "month" ? monthStart(day, by) : plus(day, by * DAYS_IN[view.value] * DAY));
}
