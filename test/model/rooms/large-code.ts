/** A room whose state may exceed an answer or a command. */
import { room } from "@quorate/app";
import { applyEdits } from "./large-edits.ts";

export const RESULT_BYTES_MAX = 16_384;

export interface Change {
  /** Replaces the containers. */
  readonly containers?: object;
  readonly edits?: unknown;
  /** The new length of the padding. */
  readonly length?: number;
  readonly throws?: boolean;
}

export const initial = () => ({ version: 0, containers: null, padding: "" });

/** Each part of the padding names its version and its place, so a state that is joined wrongly differs. */
function paddingOf(version: number, length: number): string {
  const parts = Array.from({ length: Math.ceil(length / 500) }, (_, at) => `${version}/${at} `.padEnd(500, "x"));
  return parts.join("").slice(0, length);
}

export function change(state, { containers, edits = [], length, throws }: Change) {
  state.version += 1;
  if (containers !== undefined) state.containers = containers;
  if (length !== undefined) state.padding = paddingOf(state.version, length);
  const answers = state.containers === null ? [] : applyEdits(state.containers, edits);
  if (throws) throw new Error("on purpose");
  return { version: state.version, answers };
}

export function look({ version, containers, padding }, key: number) {
  return [version, padding.length, containers?.list[key], containers?.object[key], containers?.inner.map.get(key)];
}

export const shelves = room({
  name: "shelves",
  state: initial,
  methods: { change: (c, wanted: Change) => change(c.state, wanted) },
  queries: { look: (c, key: number) => look(c.state, key) },
});
