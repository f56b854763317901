/** Checks of the steps of a state machine: commands, time, and ends of sessions. */
import { isDeepStrictEqual } from "node:util";
import { showData } from "@quorate/base";
import type { Shape } from "@quorate/machine";
import { compareMachines } from "./compare-machines.ts";
import { assertSameImage } from "./observed-image.ts";
import { assertSame, observe, observeBytes, THREW } from "./observed.ts";
import { TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkDecoding<S extends Shape>({ definition, subject, script }: Trial<S>): void {
  const codec = definition.codecs.command;
  for (const { command } of script) {
    const source = command.slice();
    const decoded = subject.decode(source);
    source.fill(0xff);
    if ("reducer" in definition) {
      // A schema may add defaults, or convert its input to something that has no encoding.
      const again = subject.decode(command.slice());
      if (!isDeepStrictEqual(again, decoded))
        throw new Error(`the command is decoded to ${showData(decoded)}, and then to ${showData(again)}`);
    } else {
      assertSame(observe(codec, decoded), observeBytes(codec, command), "the command encoded again");
    }
  }
}

export function checkDeterminism<S extends Shape>(trial: Trial<S>): void {
  compareMachines(trial, trial.subject, new TestedMachine(trial.definition));
}

export function checkThrow<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) {
    subject.passTime(step);
    const before = subject.image();
    if (subject.runStep(step).exact === THREW)
      assertSameImage(subject.image(), before, `the image after a throw at revision ${subject.revision}`);
  }
}

export function checkUndo<S extends Shape>({ subject, script }: Trial<S>): void {
  const { machine } = subject;
  if (machine.undo === undefined) return;
  for (const step of script) {
    subject.passTime(step);
    const before = subject.image();
    if (step.kind === "command" && subject.runStep(step).exact !== THREW) {
      subject.note(() => "undo");
      machine.undo();
      assertSameImage(subject.image(), before, `the image after an undo at revision ${subject.revision}`);
    }
    subject.runStep(step);
  }
}

export function checkAdvance<S extends Shape>({ subject, script, random }: Trial<S>): void {
  for (const step of script) {
    subject.step(step);
    const { machine } = subject;
    const dueMs = machine.dueMs?.() ?? Infinity;
    if (dueMs === Infinity) continue;
    if (Number.isNaN(dueMs)) throw new Error("dueMs is not a number");
    if (machine.advance === undefined) throw new Error("the machine has a dueMs, but no advance");
    const before = subject.image();
    if (dueMs > subject.logTimeMs) {
      subject.advance();
      assertSameImage(subject.image(), before, `the image after an advance at ${subject.logTimeMs}, before ${dueMs}`);
    }
    if (random() < 0.5) continue;
    subject.logTimeMs = Math.max(dueMs, subject.logTimeMs);
    subject.advance();
    if (subject.image().exact === before.exact)
      throw new Error(`advance at ${subject.logTimeMs} changed nothing, though dueMs was ${dueMs}`);
  }
}

export function checkSessionEnd<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  subject.assertEndChangesNothing(Number.MAX_SAFE_INTEGER, "a session that never existed");
  for (const session of new Set(script.map((step) => step.session))) {
    subject.liveSessions.delete(session);
    subject.revision++;
    subject.note(() => `session ${session} ends`);
    subject.machine.sessionEnded?.(session, subject.at(0));
    subject.assertEndChangesNothing(session, `session ${session}, which had already ended`);
  }
}
