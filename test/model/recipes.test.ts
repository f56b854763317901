import * as fc from "fast-check";
import { CONDUCTS } from "./harness/conduct.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { Followers } from "./recipes/followers.ts";
import { Jobs } from "./recipes/jobs.ts";
import { Leaders } from "./recipes/leaders.ts";
import { Periods } from "./recipes/periods.ts";
import { Rates } from "./recipes/rates.ts";
import { Scene, SESSION_TTL_MS, TAKEOVER_MS } from "./recipes/scene.ts";

const conduct = fc.constantFrom(...CONDUCTS);
const flag = fc.boolean();
/** One name is a prefix of the other. */
const service = fc.constantFrom("web", "web", "web2");
const plan = fc.constantFrom(
  [],
  [],
  ["is slow"],
  ["throws"],
  ["throws", "throws"],
  ["throws", "throws", "throws"],
  ["hangs"],
  ["is revoked"],
  ["is revoked", "is revoked"],
  ["throws", "is revoked"],
);
const fate = fc.constantFrom(
  "succeeds",
  "succeeds",
  "succeeds",
  "succeeds",
  "throws",
  "throws",
  "loses its lock",
  "is revoked",
  "is closed",
  "dies",
);

const COMMANDS = {
  lead: [
    4,
    fc.constantFrom(0, 50, Infinity, Infinity),
    fc.constantFrom("returns", "throws", "throws its signal", "ignores its signal"),
  ],
  resign: [2],
  depose: [1],
  oncePer: [4, fc.constantFrom(0, 0, 280_000, 530_000, 545_000), fc.constantFrom(0, 0, 60), fate, conduct],
  oncePerEarly: [1, conduct],
  limit: [8, fc.constantFrom("mail", "mail", "mails"), flag, fc.constantFrom(1, 1, 3)],
  giveUpLimit: [1],
  announce: [4, service, fc.constantFrom("h:1", "h:10", "h:2", "g/1")],
  discover: [2, service],
  writeConfig: [4, fc.constantFrom("valid", "valid", "valid", "refused", "no JSON", "absent", "neighbour")],
  followConfig: [2],
  close: [4, fc.nat(3), flag],
  addJob: [5, plan, fc.constantFrom(0, 0, 300), fc.constantFrom(false, false, true), conduct],
  work: [2, fc.constantFrom(1, 3)],
  stopWork: [1],
  deploy: [1, fc.constantFrom(1, 2, 3, 4), fc.nat(6), conduct],
  retryFailed: [1],
  pause: [3, fc.constantFrom(30, 150, 600)],
  vanish: [2],
  freeze: [1, fc.constantFrom(1_200, 2_800)],
} as const;

/** Each recipe has its own model. Their answers depend on time, so no command returns one. */
function startRecipes(run: Run) {
  const scene = new Scene(run);
  const [leaders, periods, rates] = [new Leaders(scene), new Periods(scene), new Rates(scene)];
  const [followers, jobs] = [new Followers(scene), new Jobs(scene)];
  return {
    lead: ({ client }: Caller, workMs, exit) => leaders.lead(client, workMs, exit),
    resign: ({ client }: Caller) => leaders.resign(client),
    depose: () => leaders.depose(),
    oncePer: (caller: Caller, ...rest) => caller.shield(() => periods.call(...rest)),
    oncePerEarly: (caller: Caller, manner) => caller.shield(() => periods.callEarly(manner)),
    limit({ client }: Caller, name: string, waits: boolean, count: number) {
      for (let index = 0; index < count; index++) rates.ask(client, name, waits);
    },
    giveUpLimit: ({ client }: Caller) => rates.giveUp(client),
    announce: ({ client }: Caller, name, address) => followers.announce(client, name, address),
    discover: ({ client }: Caller, name) => followers.discover(client, name),
    writeConfig: async (_caller, kind) => {
      await followers.writeConfig(kind);
    },
    followConfig: ({ client }: Caller) => followers.followConfig(client),
    close: ({ client }: Caller, choice, disposes) => followers.close(client, choice, disposes),
    addJob: ({ client }: Caller, ...rest) => jobs.add(client, ...rest),
    work: ({ client }: Caller, concurrency) => jobs.work(client, concurrency),
    stopWork: ({ client }: Caller) => jobs.stop(client),
    deploy: (caller: Caller, ...rest) => caller.shield(() => jobs.deploy(...rest)),
    retryFailed: async ({ client }: Caller) => {
      await jobs.retryFailed(client);
    },
    pause: (caller: Caller, ms: number) => caller.sleep(ms),
    /** The process stalls for about as long as its session lasts. */
    async freeze({ client }: Caller, ms: number) {
      client.process.stop();
      await run.world.sleep(ms);
      client.process.resume();
    },
    vanished: ({ client }: Caller) => followers.vanished(client),

    async end() {
      await jobs.end();
      rates.end();
      await scene.patience.end();
      await Promise.all([leaders.end(), followers.end()]);
      let leftOver = ["everything"];
      scene.patience.expect(null, "no lock or key is left over", () => leftOver.length === 0, TAKEOVER_MS + 200);
      for (; leftOver.length > 0; await run.world.sleep(200)) {
        const { locks } = await scene.admin.lock.list();
        const names = [...locks.map(({ name }) => name), ...(await scene.read("quorate/")).keys()];
        leftOver = names.filter((name) => !/^runs\/|\/last$|^quorate\/placement/u.test(name));
      }
      await scene.patience.end();
    },
  };
}

testModel("the recipes keep the promises of their pages", {
  runs: 0,
  soaksClusters: true,
  small: { runs: 25, quickRuns: 5 },
  // Recipes see no nodes, and three cost much more.
  nodes: [1, 1, 1, 1, 1, 1, 1, 3],
  commands: COMMANDS,
  conditions: [
    "a leader that has lost its lock leads again",
    "a leader follows one whose work has not ended",
    "a periodic job runs after one that has died",
    "a rate limiter grants after a whole period of waiting",
    "the address of a dead process disappears",
    "a valid configuration follows an invalid one",
    "a periodic job returns after its signal",
    "a handler returns after its signal",
    "a job of a dead worker runs again",
    "a failed job is put back and runs",
    "a client closes while it runs several functions",
  ],
  examples: { "each call of a periodic job comes early": { commands: [["oncePerEarly", "returns"]] } },
  start: startRecipes,
  client: { sessionTtlMs: SESSION_TTL_MS },
});
