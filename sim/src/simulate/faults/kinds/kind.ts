/** What the definition of an aimed fault consists of. */
import type { ClientMachine } from "../../../world/virtual-world.ts";
import type { Disk } from "../disk.ts";
import type { Pair } from "../links.ts";
import type { RunPlan } from "../run-plan.ts";
import type { Permission } from "../permission.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { AimedFault } from "../../options.ts";
import type { Invoke } from "../../story/watched-calls.ts";
import type { ClientFaults } from "../client-faults.ts";
import type { ClientStep } from "../client-step.ts";
import type { Habits } from "../habits.ts";
import type { Stage } from "../stage.ts";

export type Kind = AimedFault["kind"];
export type Kinds<Some extends Kind> = Readonly<Record<Some, AimedKind>>;

export interface AimedKind {
  /** With `an-instant`, the fault's `ms` is a distance on a clock, and not a duration. */
  readonly lasts: "an-instant" | "briefly" | "beyond-the-session";
  readonly atClients?: AtClients;
  readonly atProcesses?: AtProcesses;
}

/** How a kind hits the calls and timers of a client. */
export interface AtClients extends Permission {
  /** At a new site. It falls with each visit, unless `hasSteadyChance` is set. */
  readonly chance: number;
  readonly hasSteadyChance?: true;
  /** Replaces `chance` before a write of a client that holds a lock or a job. */
  readonly holderWriteChance?: number;
  /** The limit for one run. */
  readonly most: number;
  /** What must begin at the step. By default, it may be any step but the start of a life. */
  readonly before?: readonly ClientStep["begins"][];
  readonly applies?: (occasion: Occasion) => boolean;
  /** Whether the client's next writes mostly pass. */
  readonly sparesNextWrites?: true;
  /** Whether it extends the load although it is brief. */
  readonly extendsLoad?: true;
  /** Whether the client wakes after exactly `ms`, when another one has taken over its locks. */
  readonly leavesStaleHolder?: true;
  /** Whether it waits for a message that may never come. `strike` must then call `noteStruck`. */
  readonly mayMiss?: true;
  readonly drawMs: (random: Random, occasion: Occasion) => number;
  readonly strike: (hit: ClientHit, fault: AimedFault) => CallFault | void;
}

/** What the draw of a kind at a client's step may depend on. */
export interface Occasion {
  readonly plan: RunPlan;
  readonly habits: Habits;
  readonly step: ClientStep;
  /** The faults of this kind that have struck. */
  readonly earlier: readonly AimedFault[];
  /** The pauses that a step of another client has ended. */
  readonly endedEarly: ReadonlySet<AimedFault>;
}

export interface ClientHit {
  readonly stage: Stage;
  readonly step: ClientStep;
  readonly faults: ClientFaults;
  /** The node at which the client stays, if any. */
  readonly node: VirtualNode | undefined;
  readonly noteStruck: () => void;
}

/** What a fault does to the call that begins at its step. */
export interface CallFault {
  /** Ends the loss of a request or reply. */
  readonly endLoss?: () => void;
  /** Whether the call begins only after the pause. Otherwise its time limit would pass, and it would never be sent. */
  readonly isDeferred?: boolean;
  /** Makes the call. */
  readonly perform?: (invoke: Invoke, values: readonly unknown[]) => Promise<unknown>;
}

/** How a kind hits `processes`. Its family decides which themes have it, and what `strike` gets. */
export type AtProcesses =
  | OfFamily<"crash" | "signal" | "partition" | "stall", ProcessHit>
  | OfFamily<"message", MessageHit>
  | OfFamily<"write", WriteHit>
  | AtConnections;

/** It also hits the connections of `clients`. */
interface AtConnections extends OfFamily<"connection", ConnectionHit> {
  readonly before: readonly ("connect" | "write")[];
  /** Multiplies the run's rate of such faults. */
  readonly share: number;
}

interface OfFamily<Family, Hit> extends Permission {
  readonly family: Family;
  readonly drawMs: (random: Random, usual: UsualLengths) => number;
  readonly strike: (hit: Hit, fault: AimedFault) => void;
}

/** Draws lengths that fit the mix of the run, and the timers of the protocol. */
export interface UsualLengths {
  /** Of one message or write. */
  delayMs(): number;
  /** Of a process or its links. */
  outageMs(): number;
  /** After a crash. */
  downtimeMs(): number;
}

export interface ProcessHit {
  readonly host: HostTarget;
  /** The processes from which it may be cut off. */
  readonly others: readonly string[];
  /** Seeded by the fault's `choice`. */
  readonly random: Random;
  readonly faults: ClientFaults;
  readonly hosts: HostControls;
  readonly tell: (what: string) => void;
}

/** The message arrives only if `strike` delivers it. */
export interface MessageHit {
  /** The message and its receiver, for a report. */
  readonly text: string;
  readonly tell: (counted: string, what: string) => void;
  readonly drop: () => void;
  readonly deliver: () => void;
  readonly deliverLate: (ms: number) => void;
}

/** A handshake or the bytes of a write. They arrive only if `strike` delivers them. */
export interface ConnectionHit {
  readonly peer: string;
  /** Such as `POST /charge`. */
  readonly topic: string;
  readonly size: number;
  readonly tell: (counted: string, what: string) => void;
  /** Sends a range of the bytes, by default all. Their delay holds up all later bytes. */
  readonly deliver: (extraMs: number, start?: number, end?: number) => void;
  /** Both ends get a reset, after the bytes that are on their way. */
  readonly reset: () => void;
  /** As a NAT may: nothing arrives any more. After `silentMs`, an end that sends gets a reset. */
  readonly forget: (silentMs: number) => void;
}

interface WriteHit {
  /** The record, for a report. */
  readonly text: string;
  readonly tell: (what: string) => void;
  readonly delay: (ms: number) => void;
}

export interface HostTarget {
  readonly name: string;
  readonly hasStarted: boolean;
  readonly machine: ClientMachine;
  readonly disk: Disk;
}

/** What was not synced, and is lost. */
export interface PowerLoss {
  readonly records: number;
  /** Such as `the rename to orders.json`. */
  readonly files: readonly string[];
  /** The other processes that have lost power because they share a host. */
  readonly neighbours: readonly string[];
}

/** See `HostFaults`. */
export interface HostControls {
  readonly targets: readonly HostTarget[];
  cutPower(hosts: readonly HostTarget[], ms: number, random: Random): PowerLoss;
  partition(pairs: readonly Pair[], ms: number, healsOthers: boolean): void;
  congest(pairs: readonly Pair[], ms: number): void;
}
