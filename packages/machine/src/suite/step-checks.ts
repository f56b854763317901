/** Checks of the steps of a state machine: commands, time, and ends of sessions. */
import type { Shape } from "../contract/state-machine.ts";
import { hex, imageHex, assertSame, TestedMachine, THREW } from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkDecoding<S extends Shape>({ definition, script }: Trial<S>): void {
  for (const { command } of script) {
    const source = command.slice();
    const decoded = definition.codecs.command.decode(source);
    source.fill(0xff);
    assertSame(hex(definition.codecs.command.encode(decoded)), hex(command), "the command encoded again");
  }
}

export function checkDeterminism<S extends Shape>({ definition, subject, script }: Trial<S>): void {
  const twin = new TestedMachine(definition);
  for (const step of script)
    assertSame(subject.step(step), twin.step(step), `the result at revision ${subject.revision}`);
  assertSame(imageHex(subject.machine), imageHex(twin.machine), "the image");
}

export function checkThrow<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) {
    subject.passTime(step);
    const before = imageHex(subject.machine);
    if (subject.runStep(step) === THREW)
      assertSame(imageHex(subject.machine), before, `the image after a throw at revision ${subject.revision}`);
  }
}

export function checkUndo<S extends Shape>({ subject, script }: Trial<S>): void {
  const { machine } = subject;
  if (machine.undo === undefined) return;
  for (const step of script) {
    subject.passTime(step);
    const before = imageHex(machine);
    if (step.kind === "command" && subject.runStep(step) !== THREW) {
      machine.undo();
      assertSame(imageHex(machine), before, `the image after an undo at revision ${subject.revision}`);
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
    const before = imageHex(machine);
    if (dueMs > subject.logTimeMs) {
      subject.advance();
      assertSame(imageHex(machine), before, `the image after an advance at ${subject.logTimeMs}, before ${dueMs}`);
    }
    if (random() < 0.5) continue;
    subject.logTimeMs = Math.max(dueMs, subject.logTimeMs);
    subject.advance();
    if (imageHex(machine) === before)
      throw new Error(`advance at ${subject.logTimeMs} changed nothing, though dueMs was ${dueMs}`);
  }
}

export function checkSessionEnd<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  subject.assertEndChangesNothing(Number.MAX_SAFE_INTEGER, "a session that never existed");
  for (const session of new Set(script.map((step) => step.session))) {
    subject.liveSessions.delete(session);
    subject.revision++;
    subject.machine.sessionEnded?.(session, subject.at(0));
    subject.assertEndChangesNothing(session, `session ${session}, which had already ended`);
  }
}
