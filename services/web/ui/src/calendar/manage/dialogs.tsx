import { optionsOf } from "../../settings/Choice";
import { Field } from "../../shared/Field";
import { common } from "../../shared/messages";
import { ask, show } from "../../shared/overlays";
import { href } from "../../shared/router";
import { me } from "../../shared/session";
import { shareCollection } from "../../sharing/ShareDialog";
import { agenda, type Calendar } from "../api";
import { change } from "../live";
import { t as events } from "../messages";
import { COLORS, calendars, colorOf, nameOf, nthColor } from "../state";
import { t } from "./messages";

/** Without a calendar, creates one. */
export function editCalendar(calendar?: Calendar): void {
  const color = calendar ? colorOf(calendar.id) : nthColor(calendars.value.length);
  ask({
    title: calendar ? nameOf(calendar) : t.create,
    submit: common.save,
    body: (
      <>
        <Field label={t.name}>
          {(field) => (
            <input
              {...field}
              name="name"
              autocomplete="off"
              pattern=".*\S.*"
              required={!calendar?.isDefault}
              defaultValue={calendar?.name}
              placeholder={calendar && nameOf(calendar)}
            />
          )}
        </Field>
        <div class="row calendar-colors" role="radiogroup" aria-label={t.color}>
          {optionsOf(COLORS).map(([name, value]) => (
            <input
              key={name}
              type="radio"
              name="color"
              value={value}
              aria-label={t.colors[name]}
              style={{ color: value }}
              defaultChecked={value === color}
            />
          ))}
        </div>
        <label class="row">
          <input type="checkbox" name="counts" defaultChecked={!calendar?.isTransparent} />
          {t.counts}
        </label>
      </>
    ),
    onSubmit(value) {
      const given = { name: value("name").trim(), color: value("color") || color, isTransparent: !value("counts") };
      return calendar ? change("Agenda/update", { id: calendar.id, ...given }) : change("Agenda/create", given);
    },
  });
}

export function deleteCalendar(calendar: Calendar): void {
  ask({
    title: `${events.delete} “${nameOf(calendar)}”`,
    body: <p>{t.aboutDeleting}</p>,
    submit: events.delete,
    isDestructive: true,
    onSubmit: () => change("Agenda/destroy", { id: calendar.id }),
  });
}

export function shareCalendar(calendar: Calendar): void {
  const { id } = calendar;
  shareCollection({
    name: nameOf(calendar),
    isOwn: !calendar.owner,
    about: t.aboutSharing,
    load: async () => (await agenda("Agenda/grants", { id })).list,
    save: (principalId, access) => change("Agenda/share", { id, principalId, access }),
  });
}

/** What a CalDAV client asks for. */
export function showSetup(calendar?: Calendar): void {
  const values = {
    [t.server]: `${location.origin}/dav/`,
    ...(calendar && { [t.calendarUrl]: location.origin + calendar.path }),
    [t.userName]: me.value?.address,
  };
  show(
    t.setup,
    <div class="stack">
      <p>{t.aboutSetup}</p>
      {Object.entries(values).map(([label, value]) => (
        <Field key={label} label={label}>
          {(field) => <input {...field} readOnly value={value} onFocus={(event) => event.currentTarget.select()} />}
        </Field>
      ))}
      <p class="muted">
        {t.aboutPassword}{" "}
        <a href={href(["settings", "apps"])} target="_blank" rel="noopener">
          {t.appPasswords}
        </a>
      </p>
    </div>,
  );
}
