import * as fc from "fast-check";
import type { Draw } from "./draws.ts";
import { findCallSite } from "../platform/call-site.ts";
import { abridge } from "./show-value.ts";
import type { Story } from "./story.ts";

/** A drawn value is the input of the test, so it gets more space than a message. */
const LENGTH_MAX = 1_000;
/** This hint of `fc.commands` is for `fc.assert`, and does not replay a simulation. */
const REPLAY_HINT = / \/\*replayPath="[^"]*"\*\//gu;

/** Adds a drawn value to the story of a recorded run. */
export function tellDraw(story: Story, who: string, draw: Draw): void {
  if (story.traffic === null) return;
  const show = (): string =>
    `draws ${abridge(fc.stringify(draw.value).replaceAll(REPLAY_HINT, ""), story.clues, LENGTH_MAX)}`;
  // The user's code may change a plain value. But commands, streams and functions print how they were used.
  const event = story.add("draw", who, show(), findCallSite().line);
  const isStateful = draw.hasCommands || fc.hasCloneMethod(draw.value);
  event.atEnd = () => ({ what: isStateful ? show() : event.what, isRoutine: !draw.isUsed });
}
