/** Groups whose rooms send effects and read the date. */
import { encodeTuple } from "@quorate/base";
import {
  EFFECTS_MACHINE,
  effectsAnswers,
  effectsCommands,
  effectsMachine,
  effectsQueries,
  effectsResults,
  keyed,
} from "@quorate/keyed";
import { DATE_MACHINE, dateMachine, fromReducer } from "@quorate/machine";
import { Group, recorder } from "../../machine/keyed-group.ts";

/** `{ to, say }` sends an effect, `{ append }` appends a list of values, and `{ dateMs }` sets the timer. Other commands are those of `recorder`. */
export const mailer = {
  ...recorder,
  effects: true,
  apply(state, command, at, room) {
    if (command.dateMs !== undefined) return [{ ...state, dateMs: command.dateMs }, null];
    if (command.append !== undefined) {
      for (const value of command.append) room.append("feed", value);
      return [state, null];
    }
    if (command.to === undefined) return recorder.apply(state, command, at);
    room.send(command.machine ?? "rooms", command.to, command.say);
    return [{ ...state, seen: `${state.seen}<sent>` }, command.result ?? null];
  },
  timer: {
    ...recorder.timer,
    dueDateMs: ({ dateMs = Infinity }) => dateMs,
  },
};

export class MailGroup extends Group {
  /** The groups that were told of work. */
  readonly woken: number[];

  constructor({ machines = [keyed(fromReducer(mailer))], ...setup } = {}) {
    const woken: number[] = [];
    const effects = effectsMachine({
      onWork: (group) => void woken.push(group),
      addJob: (queue, job, apply) => apply(queue, job, false),
    });
    super({ ...setup, machines: [dateMachine, effects, ...machines] });
    this.woken = woken;
  }

  /** Returns the result of a command of `quorate.effects`, or the code of its error. */
  effect(command): string {
    const { error, bytes } = this.send(EFFECTS_MACHINE, effectsCommands.encode(command));
    return error === "" ? effectsResults.decode(bytes) : error;
  }

  effects(query = { kind: "list", after: 0, onlyFailed: false }) {
    return effectsAnswers.decode(this.composite.query(EFFECTS_MACHINE, effectsQueries.encode(query)));
  }

  /** Returns the commands that deliver the pending effects. */
  deliveries() {
    const fields = { kind: "deliver", group: this.id, asOf: this.revision, after: 0, version: 1 };
    return this.effects().effects.map(({ id, channel, bytes }) => ({ ...fields, id, channel, bytes }));
  }

  setDate(dateMs: number): void {
    this.log.call(0, 0, DATE_MACHINE, encodeTuple([dateMs, dateMs, true]));
  }
}
