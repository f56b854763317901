import type { LossReport } from "@quorate/cluster";
import type { MissingGroup } from "@quorate/log";
import type { GroupWrites, MachineSpan } from "@quorate/keyed";
import { isOneKey, KEYSPACE_MACHINE, roomOfRoutingKey, showBound } from "@quorate/ranges";

export function showMachine({ machine }: { readonly machine: string }): string {
  return machine === KEYSPACE_MACHINE ? "(keyspaces)" : machine;
}

/** Returns the lines of `quorate range report`. */
export function describeReport(report: LossReport | null): readonly string[] {
  if (report === null) return ["there is nothing to report"];
  const { groups, spans, halves, uncertain } = report;
  const count = halves.length === 1 ? "1 transaction is" : `${halves.length || "no"} transactions are`;
  const names = `${uncertain.length === 1 ? "group" : "groups"} ${uncertain.join(", ")}`;
  return [
    ...groups.map(({ group, lastRevision }) =>
      lastRevision === 0
        ? `group ${group} has lost all its data, if it had any`
        : `group ${group} may lack the changes after revision ${lastRevision}`,
    ),
    ...spans.map((span) => {
      const what = showSpan({ machine: span.machine, span });
      if (span.owners.length === 0) return `${what} had no owner, and is empty in group ${span.group}`;
      return `${what} was in groups ${span.owners.join(" and ")}; the newest copy, that of group ${span.group}, was kept`;
    }),
    ...halves.flatMap(({ id, applied, lost }) => [
      `transaction ${id} is applied in part`,
      ...showWrites("applied", applied),
      ...showWrites("lost", lost),
    ]),
    ...(halves.length > 0 || uncertain.length === 0 ? [`${count} applied in part`] : []),
    ...(uncertain.length > 0 ? [`transactions with ${names} may be applied in part, and not listed here`] : []),
  ];
}

/** Returns the lines that say what a partial backup lacks. */
export function describeMissing(missing: readonly MissingGroup[]): readonly string[] {
  return missing.flatMap(({ group, reason, ranges }) => [
    `PARTIAL: group ${group} is MISSING in the file. ${reason}`,
    ...ranges.map((span) => `PARTIAL: group ${group} owned ${showSpan({ machine: span.machine, span })}`),
    ...(ranges.length === 0 ? [`PARTIAL: no range of group ${group} is known`] : []),
  ]);
}

function showWrites(state: string, writes: readonly GroupWrites[]): readonly string[] {
  return [...new Set(writes.flatMap(({ spans }) => spans.map((each) => `  ${state}: ${showKeys(each)}`)))];
}

function showSpan({ machine, span }: MachineSpan): string {
  return `${showMachine({ machine })} from ${showBound(span.from)} to ${showBound(span.end)}`;
}

function showKeys({ machine, span }: MachineSpan): string {
  if (!isOneKey(span)) return showSpan({ machine, span });
  const name = roomOfRoutingKey(span.from);
  if (machine !== KEYSPACE_MACHINE) return `${machine} ${JSON.stringify(name)}`;
  const [keyspace, tenant, ...key] = name.split("/");
  return `keyspace ${keyspace}${tenant && `, tenant ${JSON.stringify(tenant)}`}, key ${JSON.stringify(key.join("/"))}`;
}
