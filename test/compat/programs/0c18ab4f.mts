/** Written against this release. Add to it, but change nothing that is here. */
import { connect, type IfAvailableOptions, type LogEntry, type ReplicatedStore, room, type RoomOptions } from "quorate";
import { connect as connectLite, type QuorateLite } from "quorate/lite";
import type { AcquireOptions, HeldLock } from "quorate/lock";
import { type ApplicationOptions, simulate } from "quorate/sim";

const q = connect("127.0.0.1:7401");

const sales = q.log<{ seat: string }>("sales");
export const index: Promise<number> = sales.append({ seat: "A1" });
export const entries: Promise<readonly LogEntry<{ seat: string }>[]> = sales.read({ after: 0, limit: 10 });
export const appended: Promise<number> = q.transact((tx) => tx.in(sales).append({ seat: "A2" }));

const store: ReplicatedStore<number, string> = { open: () => "", apply: (all) => all.map(({ position }) => position) };
export const result: string = await (await q.replicate("sum", store, { snapshotBytes: 1_000 })).call(5);

const reading: AcquireOptions = { mode: "shared" };
const ifFree: IfAvailableOptions = { ifAvailable: true };
export const held: HeldLock = await q.lock.acquire("file", reading);
export const ran: number = await q.lock.withLock("file", () => 1, { mode: "exclusive" });
export const skipped: number | null = await q.lock.withLock("file", () => 1, ifFree);
// @ts-expect-error The function may not run.
export const certain: number = await q.lock.withLock("file", () => 1, { ifAvailable: true });

const wallets = room({
  name: "wallets",
  state: { cents: 0 },
  methods: { add: (c, by: number) => (c.state.cents += by) },
});
const once: RoomOptions = { idempotencyKey: "order 17" };
export const cents: Promise<number> = q.room(wallets).at("ann", once).add(5);

export const lite: QuorateLite = connectLite("127.0.0.1:7401");

const options: ApplicationOptions = {
  machines: [],
  faults: ["lost-reply", "time-jump"],
  shrinkSeconds: 5,
  clients: [async (_q, { faults }) => faults.pause(30_000)],
};
const { failure } = await simulate(options);
export const replayed = failure === null ? null : await simulate({ ...options, replay: failure.replay });
