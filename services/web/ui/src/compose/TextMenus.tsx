import { ALargeSmall, Baseline, Circle, type LucideIcon, type LucideProps } from "lucide-preact";
import type { JSX } from "preact";
import type Squire from "squire-rte";
import { Menu } from "../shared/Menu";
import { t } from "./messages";

/** Readable on white. editor.css has their variants for the dark theme. */
const COLOURS = [
  ["normal", null],
  ["grey", "rgb(102, 102, 102)"],
  ["red", "rgb(204, 0, 0)"],
  ["orange", "rgb(180, 83, 9)"],
  ["green", "rgb(21, 128, 61)"],
  ["blue", "rgb(17, 85, 204)"],
  ["purple", "rgb(126, 34, 206)"],
] as const;

const SIZES = [
  ["small", "12px"],
  ["normal", null],
  ["large", "18px"],
  ["huge", "24px"],
] as const;

const swatch = (colour: string | null) =>
  ((props: LucideProps) => <Circle {...props} fill={colour ?? "currentColor"} strokeWidth={0} />) as LucideIcon;

/** The menus for the colour and the size of the selected text. */
export function TextMenus({ editor }: { editor: Squire }): JSX.Element {
  const colours = COLOURS.map(([name, colour]) => ({
    label: t.colours[name],
    icon: swatch(colour),
    run: () => editor.setTextColor(colour).focus(),
  }));
  const sizes = SIZES.map(([name, size]) => ({ label: t.sizes[name], run: () => editor.setFontSize(size).focus() }));
  return (
    <>
      <Menu label={t.textColour} icon={Baseline} items={colours} />
      <Menu label={t.textSize} icon={ALargeSmall} items={sizes} />
    </>
  );
}
