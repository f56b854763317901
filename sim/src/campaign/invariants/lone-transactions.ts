import { type Part, RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import { type Composite, machineNameOf, machinesOf } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { insideOf } from "../../world/state/observed-composite.ts";
import { commandsOf } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** Checks V6. An intent that is older than a commit, and still there after its batch, was there at the commit. */
export class LoneTransactionChecker extends Checker {
  #appliedTo = 0;

  override applied(node: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    if (!tookEffect || entry.kind !== "batch" || !composite.versions.has(machineNameOf(RANGES_ADDRESS))) return;
    for (const [index, { machine, command }] of commandsOf(entry.bytes).entries()) {
      const { isNew, settlement } = this.ghost.outcomes.all[index]!;
      if (machine !== RANGES_ADDRESS || !isNew || settlement.error !== "") continue;
      const step = rangesCommands.decode(command);
      if (step.kind !== "apply") continue;
      const where = `in slot ${entry.slot}, at node ${node}, a transaction in one group commits`;
      if (!machinesOf(composite).rules.appliesLoneTransactions)
        this.report("V6", `${where} before all nodes know its command`);
      for (const part of step.parts) {
        const holder = findHolder(composite, part, settlement.revision);
        if (holder !== undefined)
          this.report("V6", `${where}, although attempt ${holder} holds its part ${part.index}`);
      }
    }
  }
}

function findHolder(composite: Composite, part: Part, revision: number): string | undefined {
  const machines = insideOf(composite);
  const { intents } = machines.ranges!;
  if (intents.size === 0) return undefined;
  const { name, codecs, sharding } = machines.get(
    machineNameOf(part.kind === "read" ? part.machine : part.address),
  ).definition;
  const accesses =
    part.kind === "read"
      ? [{ span: part.span, writes: false }]
      : sharding!.spansOfCommand(codecs.command.decode(part.command));
  return accesses
    .flatMap(({ span, writes }) => (span.from < span.end ? intents.conflicts(name, span, writes) : []))
    .find(({ holder }) => holder.revision < revision)?.holder.attempt.id;
}
