import { kvMachine } from "@quorate/kv";
import type { ApplyCommand } from "@quorate/keyed";
import { jobCodec, type Settlement } from "@quorate/machine";
import { dueMark, JobKeys, jobName } from "@quorate/sdk";

const { name: KV, codecs } = kvMachine();
type KvCommand = Parameters<typeof codecs.command.encode>[0];
const utf8 = new TextEncoder();

/**
 * Adds a job to a queue as `JobQueue.add` does, but within one step of the main group. This is part of
 * `quorate.effects`: other keys or values need a new version of that machine.
 */
export function addJob(queue: string, job: Uint8Array, apply: ApplyCommand): Settlement {
  const [json, dueDateMs] = jobCodec.decode(job);
  const keys = new JobKeys(queue);
  const run = (command: KvCommand): Settlement => {
    const settlement = apply(KV, codecs.command.encode(command), false);
    const result = settlement.error === "" ? codecs.result.decode(settlement.bytes) : null;
    if (result?.kind !== "refused") return settlement;
    const reason = utf8.encode(`the key-value store cannot take the job (${result.code})`);
    return { ...settlement, error: "REFUSED", bytes: reason, revision: 0 };
  };
  const counted = run({ kind: "increment", key: keys.counter, by: 1 });
  if (counted.error !== "") return counted;
  const name = jobName((codecs.result.decode(counted.bytes) as { readonly value: number }).value);
  const values = new Map([[keys.jobKey(name), json]]);
  if (dueDateMs !== null) values.set(keys.takenKey(name), dueMark(dueDateMs));
  const operations = [...values].map(
    ([key, value]) => ({ kind: "put", key, value: utf8.encode(value), flags: 0, ttlMs: 0 }) as const,
  );
  return run({ kind: "transaction", when: [], operations, otherwise: [] });
}
