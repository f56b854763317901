/** A transaction in one group is one command, and needs no driver (rule 64). */
import type { Done, GroupReplica } from "@quorate/log";
import { readAbort } from "@quorate/keyed";
import { machinesOf, type Reply } from "@quorate/machine";
import { abortReply, type Commit, type DriverContext, type Submit } from "./driver.ts";

/** Returns the test whether this node leads, and every replica of the group knows `apply`. */
export function createApplyTest(replica: GroupReplica): () => boolean {
  const inspector = replica.inspect(() => undefined);
  return () => inspector.composite !== null && machinesOf(inspector.composite).rules.appliesLoneTransactions;
}

export function applyAlone(
  { groups, claimant }: Commit,
  submit: Submit,
  count: DriverContext["count"],
  done: Done<Reply>,
): void {
  submit({ kind: "apply", claimant, parts: groups[0]!.parts }, (error, reply) => {
    const abort = error === null ? null : readAbort(error);
    if (error === null || abort !== null) count(abort?.cause ?? "committed");
    if (abort === null) done(error, reply);
    else done(null, abortReply(abort));
  });
}
