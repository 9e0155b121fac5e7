import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { common } from "../shared/messages";
import { ask, toastError } from "../shared/overlays";
import { url } from "./api";
import { Select } from "./Input";
import type { Schemas } from "./types";

export const own = messages("roomZone", {
  set: "Set time zone",
  zone: "Time zone",
  none: "None",
  hint: "It applies to all-day bookings. Without one, a whole day is compared in the zone of the other booking.",
});

/** The action that sets a room's time zone. */
export function zoning(address: string): MenuItem {
  const path = url(["accounts", address, "time-zone"]);
  function edit({ timeZone }: Schemas["RoomZone"]): void {
    const names = [timeZone, "UTC", ...Intl.supportedValuesOf("timeZone")].filter(Boolean).sort();
    const options = { "": own.none, ...Object.fromEntries(names.map((name) => [name, name])) };
    ask({
      title: `${own.set}: ${address}`,
      body: <Select label={own.zone} name="zone" value={timeZone} options={options} hint={own.hint} />,
      submit: common.save,
      onSubmit: async (value) => {
        if (value("zone") !== timeZone) await request("PUT", path, { timeZone: value("zone") });
      },
    });
  }
  return { label: own.set, run: () => request<Schemas["RoomZone"]>("GET", path).then(edit, toastError) };
}
