// How the builder's script fits among an account's other scripts.
import { generate, includedNames, type Program, type Rule, recognise, stringsIn, versionOf } from "./sieve";

export interface Script {
  id: string;
  name: string;
  isActive: boolean;
  source: string;
}

export interface Plan {
  /** The builder's script, if it exists. */
  own: Script | undefined;
  /** Its name, or a free one for it. */
  name: string;
  /** The present rules, with the script that a save has to include. */
  program: Program;
  /** Whether the script runs now: it is active, or the active script includes it. */
  isRunning: boolean;
}

/** The scripts that pass `isStart`, and those that they include, directly or not. */
function reached(scripts: Script[], isStart: (script: Script) => boolean): Set<Script> {
  const found = new Set(scripts.filter(isStart));
  for (const { source } of found) {
    const names = includedNames(source);
    for (const script of scripts) if (names.includes(script.name)) found.add(script);
  }
  return found;
}

/** The active script and those that it includes. */
export function running(scripts: Script[]): Set<Script> {
  return reached(scripts, ({ isActive }) => isActive);
}

export function plan(scripts: Script[]): Plan {
  const live = running(scripts);
  const own = [...live, ...scripts].find(({ source }) => recognise(source));
  const isRunning = own !== undefined && live.has(own);
  const present = own && recognise(own.source);
  // A script that includes a missing name would include the new script, which includes it in turn.
  const taken = scripts.flatMap(({ name, source }) => [name, ...includedNames(source)]);
  let name = own?.name ?? "webmail";
  for (let number = 2; !own && taken.includes(name); number++) name = `webmail-${number}`;
  const isCycle = own && reached(scripts, (script) => script.name === present?.include).has(own);
  const kept = isCycle ? null : present?.include;
  const include = isRunning ? present?.include : (scripts.find(({ isActive }) => isActive)?.name ?? kept);
  return { own, name, isRunning, program: { include: include ?? null, rules: present?.rules ?? [] } };
}

/** A rule and its list, as they were when its editor opened. */
export interface Opened {
  rule: Rule;
  among: Rule[];
}

/** Puts `next` in the place of the opened rule, which another client may have changed. Undefined if it is not found. */
export function replaceRule(rules: Rule[], { rule, among }: Opened, next: Rule): Rule[] | undefined {
  const find = (list: Rule[], wanted: Rule): number =>
    list.findIndex((other) => JSON.stringify(other) === JSON.stringify(wanted));
  const at = find(rules, rule);
  if (at >= 0) return rules.with(at, next);
  // Rules have no ids, and their names need not be unique.
  const changed = rules.filter((other) => find(among, other) < 0);
  if (find(changed, next) >= 0) return rules;
  const [version, second] = changed.filter(({ name }) => name === rule.name);
  return version && !second ? rules.with(rules.indexOf(version), next) : undefined;
}

export interface Rename {
  /** The builder's scripts that change, with their new sources. */
  rewritten: Script[];
  /** The names of the running hand-written scripts that contain the old path. */
  outdated: string[];
}

/** What it means for the scripts that a mailbox, with its children, has a new path. */
export function planRename(scripts: Script[], from: string, to: string): Rename {
  const isMoved = (path: string): boolean => `${path}/`.startsWith(`${from}/`);
  const rewritten = scripts.flatMap((script) => {
    const program = recognise(script.source);
    if (!program?.rules.some(({ moveTo }) => isMoved(moveTo))) return [];
    const rules = program.rules.map((rule) =>
      isMoved(rule.moveTo) ? { ...rule, moveTo: to + rule.moveTo.slice(from.length) } : rule,
    );
    return { ...script, source: generate({ ...program, rules }, versionOf(script.source)) };
  });
  const outdated = [...running(scripts)].filter(({ source }) => !recognise(source) && stringsIn(source).some(isMoved));
  return { rewritten, outdated: outdated.map(({ name }) => name) };
}
