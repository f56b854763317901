import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { rangesMachine } from "@quorate/keyed";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { initialPositions, type PositionRange } from "@quorate/ranges";
import type { RunConfig } from "../facts/config.ts";
import { DEADLINE_OPERATIONS } from "../facts/operations.ts";
import { type LogMachines, MAIN_GROUP, OWN_MACHINES } from "../model/machines-under-test.ts";
import { backupProgram, saveAndRestore } from "./backup-program.ts";
import { burstProgram } from "./burst-program.ts";
import { keyedProgram, readAllKeys } from "./keyed-program.ts";
import { readEverything, kvProgram, readProgram } from "./kv-program.ts";
import { withLastCalls } from "./last-calls.ts";
import { createLockPrograms } from "./lock-program.ts";
import { laterRelease, PROBE_MACHINE, probeMachine, probeProgram } from "./next-release.ts";
import { type SystemUnderTest, withLimitedToken } from "./program.ts";
import { storeProgram } from "./store-program.ts";
import { tallyMachine } from "./tally-machine.ts";
import { watchProgram } from "./watch-program.ts";

type Definitions = readonly MachineDefinition<Shape>[];

/**
 * Limits of the store in runs with `tightLimits`. Results have a low maximum size in these runs,
 * and the store requires that each value and each page fits into a result. `expiriesMax` is so low
 * that the store often has expired keys left when it applies a command.
 */
const TIGHT_STORE_LIMITS = { keyBytesMax: 64, valueBytesMax: 4096, pageBytesMax: 4096, expiriesMax: 2 } as const;

/**
 * Returns this project's state machines as the system under test, with the load that the
 * configuration sets. Group 1 has the key-value store and the locks. All other groups have a keyed
 * machine.
 */
export function quorateUnderTest(config: RunConfig): SystemUnderTest {
  const { kvClients, readClients, storeClients, lockClients, watchClients, keyedClients, groups } = config;
  const { backupClients = 0, burstClients = 0, lockOperations } = config;
  const createLockProgram = createLockPrograms();
  const lockProgram = createLockProgram(lockOperations);
  const leaseOperations = DEADLINE_OPERATIONS.filter((operation) => lockOperations.includes(operation));
  const leaseProgram = withLimitedToken(createLockProgram(leaseOperations));
  const needsAdmin = lockOperations.some((operation) => ["force", "force-now", "look"].includes(operation));
  return {
    machinesOf: (group) => (group === MAIN_GROUP ? mainMachines(config) : keyedMachines(config, group)),
    programs: [
      ...repeatValue(withLimitedToken(kvProgram), kvClients),
      ...repeatValue(withLimitedToken(readProgram), readClients),
      ...repeatValue(storeProgram, storeClients),
      ...repeatValue(needsAdmin ? lockProgram : withLimitedToken(lockProgram), lockClients),
      ...repeatValue(withLimitedToken(watchProgram), watchClients),
      probeProgram,
      ...repeatValue(withLimitedToken(keyedProgram), groups === 1 ? 0 : keyedClients),
      ...repeatValue(backupProgram, backupClients),
      ...repeatValue(leaseProgram, leaseOperations.length === 0 ? 0 : lockClients),
      ...repeatValue(withLimitedToken(burstProgram), burstClients),
    ].map(withLastCalls),
    readBack: async (world, client, number) => {
      await readEverything(world, client, number);
      await readAllKeys(world, client);
      if (backupClients > 0) await saveAndRestore(world, client);
    },
  };
}

/**
 * Returns the machines of group 1. If there are other groups, its nodes also announce the machines
 * of these groups, as in production.
 */
function mainMachines({ historyRevisionsMax, tightLimits, groups }: RunConfig): LogMachines {
  const kv = kvMachine({ historyRevisionsMax, ...(tightLimits ? TIGHT_STORE_LIMITS : {}) });
  const quorateMachines = [kv, lockMachine] as unknown as readonly MachineDefinition<Shape>[];
  const ofKeyedGroups = (version: number): Definitions => (groups === 1 ? [] : keyedDefinitions(version));
  const later = (release: number): Definitions => [
    ...quorateMachines.map((machine) => laterRelease(machine, release)),
    probeMachine(1 + release),
    ...ofKeyedGroups(1 + release),
  ];
  return {
    machines: [...quorateMachines, probeMachine(1), ...ofKeyedGroups(1)],
    next: later(1),
    afterNext: later(2),
    onlyAnnounced: ofKeyedGroups(1).map(({ name }) => name),
  };
}

function keyedMachines({ groups }: RunConfig, group: number): LogMachines {
  const owned = [initialPositions(group, groups - MAIN_GROUP)];
  return {
    machines: keyedDefinitions(1, owned),
    next: keyedDefinitions(2, owned),
    afterNext: keyedDefinitions(3, owned),
    onlyAnnounced: [...OWN_MACHINES, PROBE_MACHINE],
  };
}

/** @param owned - the positions of the keys that the group owns. */
function keyedDefinitions(version: number, owned: readonly PositionRange[] = []): Definitions {
  return [rangesMachine(owned), tallyMachine(version)] as unknown as readonly MachineDefinition<Shape>[];
}

function repeatValue<T>(value: T, count: number): T[] {
  return Array.from({ length: count }, () => value);
}
