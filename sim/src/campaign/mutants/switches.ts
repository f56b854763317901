import { type ArrowFunctionExpression, type Function as FunctionNode, parseSync, Visitor } from "oxc-parser";
import type { Patch } from "./plant.ts";

interface Span {
  readonly start: number;
  readonly end: number;
}

interface Edit extends Span {
  readonly text: string;
}

interface Body extends Span {
  readonly isBlock: boolean;
}

/** Sources that contain many bugs, of which each is off until `globalThis.planted` has a 1 at its index. */
export interface SwitchedSources {
  /** By file. */
  readonly sources: ReadonlyMap<string, string>;
  /** The indexes of the bugs that change something outside of function bodies. These have no switch. */
  readonly leftOut: readonly number[];
}

/** Gives each function that a bug changes a second body, which runs while that bug is switched on. */
export function withSwitches(bugs: readonly (readonly Patch[])[], read: (file: string) => string): SwitchedSources {
  const files = new Set(bugs.flat().map(({ file }) => file));
  const parsed = new Map(
    [...files].map((file) => [file, { source: read(file), bodies: bodiesOf(file, read(file)), edits: [] as Edit[] }]),
  );
  const leftOut: number[] = [];
  for (const [index, patches] of bugs.entries()) {
    const switches = [...new Set(patches.map(({ file }) => file))].map((file) => {
      const { source, bodies, edits } = parsed.get(file)!;
      const own = patches.filter((patch) => patch.file === file).map((patch) => editOf(source, patch));
      return { edits, added: switchesOf(index, source, bodies, own) };
    });
    if (switches.some(({ added }) => added === null)) leftOut.push(index);
    else for (const { edits, added } of switches) edits.push(...added!);
  }
  return { sources: new Map([...parsed].map(([file, { source, edits }]) => [file, edited(source, edits)])), leftOut };
}

/** Returns the edits that add the switches of one bug to a file; null if that is impossible. */
function switchesOf(
  index: number,
  source: string,
  bodies: readonly Body[],
  edits: readonly (Edit | null)[],
): Edit[] | null {
  const switches: Edit[] = [];
  for (const body of new Set(edits.map((edit) => bodies.findLast((each) => edit !== null && contains(each, edit))))) {
    if (body === undefined) return null;
    const inside = edits.filter((edit) => edit !== null && contains(body, edit)) as Edit[];
    const variant = edited(source, inside, body);
    const isOn = `globalThis.planted[${index}] === 1`;
    // A patch may close a function and open another one.
    const alone = body.isBlock ? `async function* f() {${variant}}` : `async () => (${variant})`;
    if (parseSync("variant.ts", alone).program.body.length !== 1) return null;
    const text = body.isBlock ? `if (${isOn}) {${variant}\nreturn;}` : `${isOn} ? (${variant}) : `;
    switches.push({ start: body.start, end: body.start, text });
  }
  return switches;
}

/** Returns the contents of all function bodies, the outer ones first. */
function bodiesOf(file: string, source: string): Body[] {
  const bodies: Body[] = [];
  const add = ({ body }: FunctionNode | ArrowFunctionExpression): void => {
    if (body === null) return;
    const braces = body.type === "BlockStatement" ? 1 : 0;
    bodies.push({ start: body.start + braces, end: body.end - braces, isBlock: braces === 1 });
  };
  const visitor = new Visitor({ FunctionDeclaration: add, FunctionExpression: add, ArrowFunctionExpression: add });
  visitor.visit(parseSync(file, source).program);
  return bodies;
}

/** Leaves out what the anchor and its replacement have in common. Returns null unless the anchor occurs once. */
function editOf(source: string, { anchor, replacement }: Patch): Edit | null {
  if (source.split(anchor).length !== 2) return null;
  const shorter = Math.min(anchor.length, replacement.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && anchor[head] === replacement[head]) head += 1;
  while (head + tail < shorter && anchor.at(-1 - tail) === replacement.at(-1 - tail)) tail += 1;
  const at = source.indexOf(anchor);
  return { start: at + head, end: at + anchor.length - tail, text: replacement.slice(head, replacement.length - tail) };
}

function contains(outer: Span, inner: Span): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

function edited(source: string, edits: readonly Edit[], span: Span = { start: 0, end: source.length }): string {
  let text = "";
  let position = span.start;
  for (const edit of edits.toSorted((one, other) => one.start - other.start)) {
    text += source.slice(position, edit.start) + edit.text;
    position = edit.end;
  }
  return text + source.slice(position, span.end);
}
