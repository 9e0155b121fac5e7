// Finds time zones by city.

import { folded } from "../../shared/folded";

/** Large cities that name no zone, or have another name in a language or in the browser's list. */
const CITIES: Record<string, string> = {
  "Africa/Johannesburg": "Cape Town,Pretoria",
  "America/Chicago": "Houston,Dallas,Austin,Minneapolis,New Orleans",
  "America/Denver": "Salt Lake City",
  "America/Edmonton": "Calgary",
  "America/Los_Angeles": "San Francisco,Seattle,San Diego,Las Vegas",
  "America/Mexico_City": "Ciudad de México",
  "America/New_York": "Boston,Washington,Philadelphia,Atlanta,Miami,Nueva York",
  "America/Sao_Paulo": "Rio de Janeiro,Brasília",
  "America/Toronto": "Montréal,Ottawa",
  "Asia/Dubai": "Abu Dhabi",
  "Asia/Ho_Chi_Minh": "Hanoi,Saigon",
  "Asia/Jerusalem": "Tel Aviv",
  "Asia/Karachi": "Islamabad,Lahore",
  "Asia/Kathmandu": "Katmandu",
  "Asia/Kolkata": "Mumbai,New Delhi,Bengaluru,Bangalore,Chennai,Hyderabad,Calcutta",
  "Asia/Shanghai": "Beijing,Shenzhen,Guangzhou,Pechino,Peking",
  "Asia/Tokyo": "Osaka,Kyoto,Tokio",
  "Asia/Yangon": "Rangoon",
  "Australia/Sydney": "Canberra",
  "Europe/Berlin": "Munich,München,Frankfurt,Hamburg,Cologne,Köln,Berlino",
  "Europe/Brussels": "Bruxelles,Brüssel",
  "Europe/Istanbul": "Ankara",
  "Europe/Kyiv": "Kiev",
  "Europe/Lisbon": "Lisboa,Porto",
  "Europe/London": "Manchester,Edinburgh,Londra,Londres",
  "Europe/Madrid": "Barcelona,Valencia",
  "Europe/Moscow": "Saint Petersburg",
  "Europe/Paris": "Lyon,Marseille,Parigi",
  "Europe/Rome": "Roma,Milan,Milano,Naples,Napoli,Turin,Torino",
  "Europe/Vienna": "Wien",
  "Europe/Zurich": "Geneva,Genève,Bern,Basel",
  "Pacific/Auckland": "Wellington",
};
/** Chrome lists the former names of these. */
const FORMER = ["Asia/Calcutta", "Asia/Katmandu", "Asia/Rangoon", "Asia/Saigon", "Europe/Kiev"];

export interface Place {
  city: string;
  zone: string;
}

const fold = (text: string): string =>
  folded(text)
    .split(/[\s/_-]+/)
    .join(" ")
    .trim();

export const placeOf = (zone: string): Place => ({ city: zone.split("/").at(-1)?.replaceAll("_", " ") ?? "", zone });

/** One place of each zone whose city or name has a word that starts with the text. The best matches come first. */
export function findPlaces(text: string, known: string[]): Place[] {
  const zones = new Set([...known.filter((zone) => !FORMER.includes(zone)), ...Object.keys(CITIES)]);
  const wanted = fold(text);
  const rank = ({ city, zone }: Place): number =>
    [
      fold(city) === wanted,
      fold(city).startsWith(wanted),
      ` ${fold(`${city} ${zone}`)}`.includes(` ${wanted}`),
    ].indexOf(true);
  const found = [...zones].sort().flatMap((zone) => {
    const places = [placeOf(zone), ...(CITIES[zone]?.split(",") ?? []).map((city) => ({ city, zone }))];
    return places.filter((place) => rank(place) >= 0).sort((a, b) => rank(a) - rank(b))[0] ?? [];
  });
  return found.sort((a, b) => rank(a) - rank(b));
}
