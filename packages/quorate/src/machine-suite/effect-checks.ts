/** The check of several machines that send effects to each other. */
import { type Effect, findRefusal, LOG, QUEUE, routeOf, type Shape } from "@quorate/machine";
import { assertSameImage } from "./observed-image.ts";
import { observeEffect, show } from "./observed.ts";
import { TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

/** Rooms may answer each other for ever. Further effects wait for the next step. */
const DELIVERIES_MAX = 100;

export function checkEffects(trials: readonly Trial<Shape>[]): void {
  const subjects = trials.map(({ subject }) => subject);
  const twins = trials.map(({ definition }) => new TestedMachine(definition));
  runTogether(trials, subjects);
  runTogether(trials, twins);
  for (const [index, { definition }] of trials.entries())
    assertSameImage(twins[index]!.image(), subjects[index]!.image(), `the image of ${definition.name}`);
}

/** The machines take turns with their scripts, and share one log time. */
function runTogether(trials: readonly Trial<Shape>[], subjects: readonly TestedMachine<Shape>[]): void {
  const pending: Effect[] = [];
  const collect = (): void => {
    for (const subject of subjects) {
      pending.push(...subject.sent);
      subject.sent = [];
    }
  };
  for (const position of trials[0]!.script.keys()) {
    for (const [index, { script }] of trials.entries()) {
      const step = script[position]!;
      for (const subject of subjects) subject.wait(step.delayMs);
      collect();
      subjects[index]!.step({ ...step, delayMs: 0 });
      collect();
      for (const effect of pending.splice(0, DELIVERIES_MAX)) deliver(effect, trials, subjects);
      collect();
    }
  }
}

function deliver(effect: Effect, trials: readonly Trial<Shape>[], subjects: readonly TestedMachine<Shape>[]): void {
  const [from, , to, key] = routeOf(effect.channel);
  if (to === QUEUE || to === LOG) return;
  const target = subjects[trials.findIndex(({ definition }) => definition.name === to && definition.positions)];
  try {
    if (target === undefined) throw new Error(`the suite has no keyed machine "${to}"`);
    target.deliver(effect.bytes);
  } catch (cause) {
    // A target may refuse for a while. A cluster would try again.
    if (findRefusal(cause) !== null) return;
    const what = `an effect from ${from} to ${to} ${JSON.stringify(key)}`;
    throw new Error(`${what} fails: ${String(cause)}\nThe effect is ${show(observeEffect(effect))}`, { cause });
  }
}
