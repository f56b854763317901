/** Stores, mocks and wrappers that were written against this release. Add to them, but change nothing that is here. */
import type {
  CallOptions,
  connect,
  ConnectOptions,
  LogEntry,
  Quorate,
  ReplicatedLog,
  ReplicatedStore,
  StoreReplica,
} from "quorate";
import type { connect as connectLite } from "quorate/lite";

declare const q: Quorate;

class Ledger implements ReplicatedStore<number, number> {
  row = { position: "", cents: 0 };
  open(): string {
    return this.row.position;
  }
  apply(entries: readonly LogEntry<number>[]): number[] {
    this.setPosition(this.row, entries.at(-1)!);
    return entries.map(({ value }) => (this.row.cents += value));
  }
  setPosition(row: { position: string }, last: LogEntry): void {
    row.position = last.position;
  }
}
export const cents: number = await (await q.replicate("ledger", new Ledger())).call(5);

class FakeReplica<Command, Result> implements StoreReplica<Command, Result> {
  readonly ended = AbortSignal.abort();
  call(_command: Command): Promise<Result> {
    return Promise.reject(new Error("closed"));
  }
  async barrier(): Promise<void> {}
  async compare(_options?: CallOptions): Promise<void> {}
  async close(): Promise<void> {}
  async [Symbol.asyncDispose](): Promise<void> {}
}
export const replicate: Quorate["replicate"] = async () => new FakeReplica();
export const compare: StoreReplica["compare"] = async (options) => options?.signal?.throwIfAborted();

export const emptyLog: Pick<ReplicatedLog<number>, "read" | "end" | "trim"> = {
  read: async () => [],
  end: async () => ({ index: 0, position: "0" }),
  async trim(_before: number | string, _options?: CallOptions) {},
};

function reuseConnection(_target?: string | readonly string[] | ConnectOptions): Quorate {
  return q;
}
export const connectors: [typeof connect, typeof connectLite] = [reuseConnection, reuseConnection];
