// The only file that knows @event-calendar/core. Its published code is compiled against Svelte's internals, which can
// change in any release. So package.json pins `svelte`, and an update needs a run of e2e/calendar.spec.ts.
import {
  type Calendar,
  createCalendar,
  DayGrid,
  destroyCalendar,
  Interaction,
  List,
  TimeGrid,
} from "@event-calendar/core";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { locale } from "../shared/i18n";
import { common } from "../shared/messages";
import { toastError } from "../shared/overlays";
import type { Occurrence, Period, Scope } from "./api";
import { clock, firstWeekday, titleOf } from "./format";
import { t } from "./messages";
import { moveEvent } from "./move";
import { DAYS_IN, shownDay, view } from "./route";
import { askScope, targetOf } from "./scope";
import { colorOf, opened, startEvent } from "./state";
import { DAY, gridZone, HOUR, lasting, lengthOf, localOf, userZone } from "./time";
import "@event-calendar/core/index.css";
import "./grid.css";

const VIEW_NAMES = { day: "timeGridDay", week: "timeGridWeek", month: "dayGridMonth", agenda: "listMonth" };
/** An event of fewer minutes has space for one line. */
const SHORT = 45;

/** The preview of a selection has none. */
const occurrenceOf = (event: Calendar.Event) => event.extendedProps?.occurrence as Occurrence | undefined;
const periodOf = ({ start, end }: { start: Date; end: Date }): Period => ({ start: localOf(start), end: localOf(end) });

function refusalOf({ declinedRoom: room, declinedGuests, isCancelled }: Occurrence): string {
  const all = [room && t.roomDeclined(room.name || room.email), declinedGuests && t.guestsDeclined(declinedGuests)];
  return isCancelled ? "" : all.filter(Boolean).join(", ");
}

function inputOf(occurrence: Occurrence): Calendar.EventInput {
  const { id, recurrenceId, start, end, isAllDay, isCancelled, participation, mayEdit } = occurrence;
  return {
    id: `${id} ${recurrenceId}`,
    start,
    end,
    allDay: isAllDay,
    startEditable: mayEdit,
    durationEditable: mayEdit,
    classNames: [
      `is-${isCancelled ? "declined" : (participation ?? "accepted")}`,
      lengthOf(occurrence) < SHORT ? "is-short" : "",
      refusalOf(occurrence) && (occurrence.declinedRoom ? "lacks-room" : "lacks-guests"),
    ],
    styles: [`--color: ${colorOf(occurrence.calendarId)}`],
    extendedProps: { occurrence },
  };
}

function eventContent({ event, timeText }: Calendar.EventContentInfo): Calendar.Content {
  const occurrence = occurrenceOf(event);
  if (!occurrence) return event.allDay ? "\u00a0" : timeText;
  const { start, location, isCancelled, participation, declinedRoom } = occurrence;
  const state = isCancelled ? t.cancelled : participation && t.participation[participation];
  const parts = {
    "event-title": titleOf(occurrence),
    "event-place event-refusal": refusalOf(occurrence),
    "event-time": event.allDay ? view.peek() === "agenda" && t.allDay : timeText,
    "event-place": location !== declinedRoom?.name && location !== declinedRoom?.email && location,
    "visually-hidden": `${clock(start, { dateStyle: "full" })} ${state ?? ""}`,
  };
  const domNodes = Object.entries(parts).flatMap(([className, textContent]) =>
    textContent ? Object.assign(document.createElement("bdi"), { className, textContent }) : [],
  );
  return { domNodes };
}

function onDragged({ event, revert }: { event: Calendar.Event; revert: () => void }, grid: Calendar): void {
  const occurrence = occurrenceOf(event);
  const time = { ...periodOf(event), isAllDay: event.allDay, timeZone: userZone() };
  if (!occurrence || (time.start === occurrence.start && time.end === occurrence.end)) return;
  const move = (scope: Scope) => moveEvent(occurrence, { ...targetOf(occurrence, scope), ...time });
  // A slip of the mouse must not send mail.
  if (occurrence.recurrenceId || occurrence.hasAttendees) {
    revert();
    askScope(occurrence, { to: time }, move);
    return;
  }
  // Another drag needs the new version, which comes with the next list.
  grid.updateEvent({
    ...inputOf({ ...occurrence, ...time, mayEdit: false }),
    classNames: ["is-saving"],
  });
  move("all").catch((error) => {
    grid.updateEvent(inputOf(occurrence));
    toastError(error);
  });
}

const options = (): Calendar.Options => ({
  view: VIEW_NAMES[view.value],
  date: shownDay.value,
  views: {
    timeGridWeek: { dayHeaderFormat: { weekday: "short", day: "numeric" } },
    listMonth: { duration: { days: DAYS_IN.agenda } },
  },
  locale: locale(),
  firstDay: firstWeekday() as Calendar.dayOfWeek,
  headerToolbar: { start: "", center: "", end: "" },
  height: "100%",
  allDayContent: t.allDay,
  noEventsContent: t.noEvents,
  moreLinkContent: ({ num }) => t.more(num),
  buttonText: { close: common.close },
  eventTimeFormat: { timeStyle: "short" },
  slotLabelFormat: { timeStyle: "short" },
  dayMaxEvents: true,
  nowIndicator: true,
  timeZone: gridZone(),
  scrollTime: "07:30",
  slotHeight: 27,
  snapDuration: "00:15",
  slotEventOverlap: false,
  longPressDelay: 500,
  selectable: true,
  eventContent,
  eventClick({ event, jsEvent }) {
    // Enter would also press the dialog's first button.
    jsEvent.preventDefault();
    const occurrence = occurrenceOf(event);
    if (occurrence) opened.value = { occurrence };
  },
  dateClick: ({ date, allDay }) => startEvent(lasting(localOf(date), allDay ? DAY : HOUR), allDay),
  select: (selected) => startEvent(periodOf(selected), selected.allDay),
});

/** The library declares a table, but its events lie outside the cells. Each event names its own day instead. */
function repairRoles(root: HTMLElement): void {
  for (const element of root.querySelectorAll("[role]:not([role=button])")) {
    for (const name of ["role", "aria-colindex", "aria-colspan"]) element.removeAttribute(name);
  }
  root.querySelector(".ec-main")?.setAttribute("tabindex", "0");
}

/** `occurrences` is undefined while a period loads. */
export function Grid({ occurrences }: { occurrences: Occurrence[] | undefined }): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  const grid = useRef<Calendar | undefined>(undefined);
  // The library replaces every element when the events change, and the focus must survive that.
  const focused = useRef<{ id: string | number; el: HTMLElement } | undefined>(undefined);
  function restoreFocus(): void {
    if (document.activeElement === document.body) focused.current?.el.focus({ preventScroll: true });
  }
  function eventDidMount({ el, event: { id, display } }: Calendar.EventDidMountInfo): void {
    const remember = (): void => {
      focused.current = { id, el };
    };
    el.addEventListener("focus", remember);
    if (focused.current?.id !== id || display !== "auto") return;
    remember();
    restoreFocus();
  }

  useLayoutEffect(() => {
    const element = root.current;
    if (!element) return;
    const observer = new MutationObserver(() => repairRoles(element));
    observer.observe(element, { childList: true, subtree: true });
    const created: Calendar = createCalendar(element, [TimeGrid, DayGrid, List, Interaction], {
      ...options(),
      eventDidMount,
      eventDrop: (info) => onDragged(info, created),
      eventResize: (info) => onDragged(info, created),
    });
    grid.current = created;
    return () => {
      observer.disconnect();
      void destroyCalendar(created);
    };
  }, []);
  useLayoutEffect(() => void grid.current?.setOption("view", VIEW_NAMES[view.value]), [view.value]);
  useLayoutEffect(() => void grid.current?.setOption("date", shownDay.value), [shownDay.value]);
  const events = occurrences?.map(inputOf);
  useLayoutEffect(() => void (events && grid.current?.setOption("events", events)), [JSON.stringify(events)]);
  useEffect(() => {
    if (opened.value) return;
    grid.current?.unselect();
    restoreFocus();
  }, [opened.value]);
  return <div ref={root} class="calendar-grid" aria-busy={!occurrences} />;
}
