import type { JSX } from "preact";
import { useId, useRef, useState } from "preact/hooks";
import type { Zone } from "../api";
import { userZone } from "../time";
import { t } from "./messages";
import { findPlaces, type Place, placeOf } from "./zones";

const MAX_SHOWN = 7;

/** A combo box that searches by city. Null is a floating time, which only an event that has one can keep. */
export function ZoneChoice({
  value,
  onChange,
}: {
  value: Zone | null;
  onChange: (zone: Zone | null) => void;
}): JSX.Element {
  const id = useId();
  const usual = [...new Set([useRef(value).current ?? "", userZone(), "UTC"])];
  /** Null while the list is closed. */
  const [text, setText] = useState<string | null>(null);
  const [active, setActive] = useState(0);
  const matches = text?.trim() && findPlaces(text, [...usual.filter(Boolean), ...Intl.supportedValuesOf("timeZone")]);
  const options = text === null ? [] : (matches || usual.map(placeOf)).slice(0, MAX_SHOWN);
  const name = value?.replaceAll("_", " ") ?? t.floating;

  function search(typed: string): void {
    setText(typed);
    setActive(0);
  }
  function choose(place: Place | undefined): void {
    if (!place) return;
    onChange(place.zone || null);
    setText(null);
  }
  function onKeyDown(event: KeyboardEvent): void {
    const { key, isComposing } = event;
    if (key === "Tab" && text?.trim()) choose(options[active]);
    if (isComposing || (text === null && key !== "ArrowDown")) return;
    if (text === null) search("");
    else if (key === "ArrowDown") setActive(active + 1 < options.length ? active + 1 : 0);
    else if (key === "ArrowUp") setActive((active > 0 ? active : options.length) - 1);
    else if (key === "Enter") choose(options[active]);
    else if (key === "Escape") setText(null);
    else return;
    event.preventDefault();
  }

  return (
    <div class="zone-choice">
      <input
        role="combobox"
        autocomplete="off"
        spellcheck={false}
        aria-label={t.timeZone}
        aria-autocomplete="list"
        aria-expanded={options.length > 0}
        aria-controls={id}
        aria-activedescendant={options[active] && `${id}-${active}`}
        placeholder={t.searchZone}
        value={text ?? name}
        onFocus={({ currentTarget }) => currentTarget.select()}
        onClick={() => text === null && search("")}
        onInput={({ currentTarget }) => search(currentTarget.value)}
        onKeyDown={onKeyDown}
        onBlur={() => setText(null)}
      />
      <div id={id} class="zone-options" role="listbox" aria-label={t.searchZone} hidden={options.length === 0}>
        {options.map((place, at) => (
          <div
            key={place.zone}
            id={`${id}-${at}`}
            class="truncate"
            role="option"
            tabIndex={-1}
            aria-selected={at === active}
            onMouseDown={(event) => {
              event.preventDefault();
              choose(place);
            }}
          >
            {place.city || t.floating}{" "}
            {place.city !== place.zone && <span class="muted">{place.zone.replaceAll("_", " ")}</span>}
          </div>
        ))}
      </div>
      {text !== null && options.length === 0 && (
        <p class="zone-options muted" role="status">
          {t.noZone}
        </p>
      )}
    </div>
  );
}
