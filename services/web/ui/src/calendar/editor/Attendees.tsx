import { CalendarSearch, DoorOpen, X } from "lucide-preact";
import type { JSX } from "preact";
import { distinct, isValid, keyOf } from "../../compose/addresses";
import { RecipientField } from "../../compose/RecipientField";
import type { Address } from "../../jmap/types";
import { Check } from "../../settings/Check";
import { Button, IconButton } from "../../shared/Button";
import { Field } from "../../shared/Field";
import { useAction, useLoad } from "../../shared/hooks";
import { Menu } from "../../shared/Menu";
import { Notice } from "../../shared/Status";
import { me } from "../../shared/session";
import { agenda, type Invitee, type Period, type Person } from "../api";
import { t as events } from "../messages";
import { calendarOf } from "../state";
import { DAY, lasting, lengthOf, midnight, nextFree, userZone, WEEK } from "../time";
import { Availability, datesLabel, HourScale, loadBusy, stateOf } from "./Availability";
import { type Draft, useConflicts } from "./conflicts";
import type { Part } from "./inputs";
import { t } from "./messages";

/** Rooms beyond these are listed without their availability. */
const CHECKED_ROOMS = 50;
const SEARCHED = 2 * WEEK;
const nameOf = ({ name, email }: Person): string => name || email;

type Query = (people: Person[], period: Period) => ReturnType<typeof loadBusy>;

function FindTime({ fields, edit, host, query }: Part & { host: Person; query: Query }): JSX.Element {
  const action = useAction();
  async function find(): Promise<void> {
    const period = lasting(fields.start, SEARCHED);
    const busy = await query([host, ...fields.attendees.filter(({ isOptional }) => !isOptional)], period);
    const found = nextFree(fields, [...busy.values()].flat(), period.end);
    if (!found) throw new Error(t.noFreeTime);
    edit(found);
  }
  return (
    <>
      <Button icon={CalendarSearch} onClick={() => action.run(find)}>
        {t.findTime}
      </Button>
      {action.error && <Notice tone="danger">{action.error}</Notice>}
    </>
  );
}

function Controls({ attendee, fields: { attendees, location }, edit }: Part & { attendee: Invitee }): JSX.Element {
  const at = attendees.indexOf(attendee);
  const remove = (): void =>
    edit({ attendees: attendees.toSpliced(at, 1), location: location === nameOf(attendee) ? "" : location });
  return (
    <>
      {!attendee.isRoom && (
        <Check
          label={events.optional}
          checked={attendee.isOptional}
          onChange={(isOptional) => edit({ attendees: attendees.with(at, { ...attendee, isOptional }) })}
        />
      )}
      <IconButton icon={X} label={t.remove(attendee.email)} onClick={remove} />
    </>
  );
}

export function Attendees({
  eventId,
  series,
  ...part
}: Part & { eventId: string | null; series: Draft | undefined }): JSX.Element {
  const { fields, edit } = part;
  const { attendees, start } = fields;
  const host = { name: "", email: calendarOf(fields.calendarId)?.owner ?? me.value?.address ?? "" };
  const rooms = useLoad(() => agenda("Agenda/rooms", {})).data?.list ?? [];
  const timeZone = fields.timeZone ?? userZone();
  const query: Query = (people, period) =>
    loadBusy(people.filter(isValid).map(keyOf), { ...period, timeZone, ignoreId: eventId });
  const days = lasting(midnight(start), (Math.ceil(Math.max(lengthOf(fields), 0) / DAY) + 1) * DAY);
  const useBusy = (people: Person[]) =>
    useLoad(() => query(people, days), JSON.stringify([people.map(keyOf), days, timeZone]));
  const busy = useBusy(attendees.length > 0 ? [host, ...attendees] : []);
  const booked = useBusy(rooms.slice(0, CHECKED_ROOMS)).data;
  const dates = useConflicts(series, attendees.length > 0 ? [host, ...attendees] : []);
  const roomDates = useConflicts(series, rooms.slice(0, CHECKED_ROOMS)).data;
  const timesOf = (person: Person) => ({
    person,
    wanted: fields,
    isLoading: !busy.data || !dates.data,
    busy: busy.data?.get(keyOf(person)),
    dates: dates.data?.get(keyOf(person)),
  });
  const roomState = (key: string): string =>
    datesLabel(roomDates?.get(key)) ?? t.states[stateOf(roomDates && booked?.get(key), fields)];

  function add(addresses: Address[]): void {
    const added = distinct(addresses, [host, ...attendees]).map(({ name, email }) => {
      const room = rooms.find((own) => keyOf(own) === keyOf({ email }));
      return { email, name: name ?? room?.name ?? "", isOptional: false, isRoom: Boolean(room) };
    });
    const room = added.find(({ isRoom }) => isRoom);
    edit({ attendees: [...attendees, ...added], location: fields.location || (room ? nameOf(room) : "") });
  }
  const roomItems = rooms.map((room) => ({
    label: `${nameOf(room)} · ${roomState(keyOf(room))}`,
    run: () => add([room]),
  }));
  return (
    <div class="event-group">
      <Field label={t.invite}>
        {({ id }) => (
          <div class="row">
            <RecipientField id={id} value={[]} refused={[]} onChange={(change) => add(change([]))} />
            {rooms.length > 0 && <Menu label={t.addRoom} icon={DoorOpen} items={roomItems} />}
          </div>
        )}
      </Field>
      {attendees.length > 0 && (
        <>
          <ul class="availability" aria-label={events.attendees}>
            <Availability {...timesOf(host)} />
            {attendees.map((attendee) => (
              <Availability key={attendee.email} {...timesOf(attendee)}>
                <Controls {...part} attendee={attendee} />
              </Availability>
            ))}
          </ul>
          <HourScale wanted={fields} />
          {(busy.error || dates.error) && <Notice tone="warning">{busy.error || dates.error}</Notice>}
          {!fields.isAllDay && <FindTime {...part} host={host} query={query} />}
        </>
      )}
    </div>
  );
}
