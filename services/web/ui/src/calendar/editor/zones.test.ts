import assert from "node:assert/strict";
import { test } from "node:test";
import { findPlaces } from "./zones";

test("a zone is found by its own city, another city or its name", () => {
  const cases = {
    "new y": "America/New_York",
    "São Paulo": "America/Sao_Paulo",
    munchen: "Europe/Berlin",
    calcutta: "Asia/Kolkata",
    porto: "Europe/Lisbon",
    "Europe/Oslo": "Europe/Oslo",
    nowhere: undefined,
  };
  for (const [text, zone] of Object.entries(cases)) {
    assert.equal(findPlaces(text, Intl.supportedValuesOf("timeZone"))[0]?.zone, zone, text);
  }
});
