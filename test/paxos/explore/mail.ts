import type { Ballot, Message } from "@quorate/paxos";
import { type Addressed, type Local, mayLose } from "./local.ts";
import type { Awaited } from "./loss.ts";
import { Numbered } from "./numbered.ts";
import { PairMap } from "./pair-map.ts";
import type { Scope } from "./scope.ts";

/**
 * The part of a node's state that decides which messages can no longer have an effect on it. It
 * holds only facts that no later step can undo. If the node may still crash, these are the facts
 * that survive a crash.
 */
export interface Ear {
  readonly promised: Ballot;
  /**
   * The ballot in which the node campaigns or leads. Once that campaign or lead is over, it never
   * resumes.
   */
  readonly campaigned: Ballot;
  readonly leads: boolean;
  /** The node knows that all slots up to this one are chosen. */
  readonly chosenTo: number;
  /**
   * Whether the voters may change. A leader then needs the promises of the new ones, too. And a
   * removed node answers even an old `prepare` with the change.
   */
  readonly votersChange: boolean;
  readonly awaited: Awaited;
}

/**
 * Returns the {@link Ear} of a node. `mayCrash`: the node may still lose the records that are not
 * durable.
 */
export function earOf(local: Local, mayCrash: boolean, scope: Scope): Ear {
  const { durable, campaigned, leads, awaited } = local;
  const votersChange = scope.change !== undefined;
  if (mayLose(local, scope))
    return { promised: 0, campaigned: 0, leads: false, chosenTo: durable.chosenTo, votersChange, awaited };
  return mayCrash
    ? { promised: durable.promised, campaigned, leads, chosenTo: durable.chosenTo, votersChange, awaited }
    : { promised: local.promised, campaigned, leads, chosenTo: local.chosenTo, votersChange, awaited };
}

/**
 * Returns whether a message is dead: it changes nothing at its receiver, and the answer to it, if
 * any, was already sent or is itself dead.
 *
 * A dead message stays dead. Promised ballots and the known chosen slots only grow, a node
 * campaigns once in a ballot, and a lead that is over stays over. `EngineSystem` checks that the
 * engine really behaves this way.
 */
export function isDead(message: Message, receiver: Ear, sender: Ear): boolean {
  switch (message.kind) {
    case "prepare":
      return message.ballot < receiver.promised && !receiver.votersChange;
    case "accept":
    case "heartbeat":
      // The receiver answers with a reject, whatever it has promised by then.
      return message.ballot < receiver.promised;
    case "promise":
      if (message.ballot === receiver.campaigned) return receiver.leads && !receiver.votersChange;
      return message.ballot <= receiver.promised;
    case "accepted":
    case "heartbeat-answer":
    case "reject":
      return message.ballot !== receiver.campaigned && message.ballot <= receiver.promised;
    case "learn":
      return message.entries.every((entry) => entry.slot <= receiver.chosenTo);
    case "fetch":
      // Changes nothing. The answer is a `learn`, which no longer has an effect on the sender.
      return message.slotFrom <= sender.chosenTo;
    default:
      return false;
  }
}

/** Returns whether `answer` adds no information if it answers a dead message. */
export function isDeadAnswer(message: Message, answer: Message): boolean {
  switch (answer.kind) {
    case "reject":
      return "ballot" in message && message.ballot === answer.ballot;
    case "learn":
      return message.kind === "fetch";
    case "heartbeat":
      // A leader sends a heartbeat with each output, so it already sent this one when it reached
      // its present state.
      return true;
    default:
      return false;
  }
}

/** Assigns numbers to messages, to sets of messages, and to {@link Ear} values. */
export class Mail {
  private readonly addressed = new Numbered<Addressed>();
  private readonly sets = new Numbered<readonly number[]>();
  private readonly ears = new Numbered<Ear>();
  private readonly setsOfOne: number[] = [];
  private readonly unions = new PairMap();
  readonly empty: number = this.setOf([]);

  /** Number of different messages found. */
  get messageCount(): number {
    return this.addressed.size;
  }

  message(number: number): Addressed {
    return this.addressed.at(number);
  }

  /** Returns the number of the set that holds only this message. */
  setOfOne(addressed: Addressed): number {
    const number = this.addressed.of(JSON.stringify(addressed), () => addressed);
    return (this.setsOfOne[number] ??= this.setOf([number]));
  }

  earNumber(ear: Ear): number {
    return this.ears.of(JSON.stringify(ear), () => ear);
  }

  ear(number: number): Ear {
    return this.ears.at(number);
  }

  /** Returns the number of the set that holds these messages. */
  setOf(messages: Iterable<number>): number {
    const set = [...new Set(messages)].sort((one, other) => one - other);
    return this.sets.of(set.join(), () => set);
  }

  at(set: number): readonly number[] {
    return this.sets.at(set);
  }

  union(one: number, other: number): number {
    if (one === other || other === this.empty) return one;
    if (one === this.empty) return other;
    const known = this.unions.get(one, other);
    return known >= 0 ? known : this.unions.add(one, other, this.setOf([...this.at(one), ...this.at(other)]));
  }
}
