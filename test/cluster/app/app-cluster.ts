import { appMachine, codeMachine, inProcessRunners, loadApp } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { loadCode } from "../../../packages/server/src/app/load-code.ts";
import { simulatedRunners } from "../../../sim/src/world/runners.ts";
import { startCluster } from "../virtual-cluster.ts";
import { FakeRunners } from "./fake-runners.ts";

/**
 * Starts a cluster in virtual time that takes deploys: real bundles, or the exports of a module as they are. With
 * `takesTime`, it has the runners of the simulator, in which code can `spend` time.
 */
export async function startApp(t, module, { takesTime = false, ...options } = {}, machines = []) {
  const apps = [];
  const load = (code) => (/^\d+$/.test(code) ? apps[Number(code)] : loadCode(code));
  const faults = [];
  const runners = new FakeRunners(load);
  const cluster = await startCluster(t, {
    groups: 2,
    hooks: { onMachineFault: (_, { error }) => faults.push(String(error)), onError() {} },
    ...options,
    perNode: (process) => ({
      machines: [
        codeMachine(load, takesTime ? simulatedRunners(load) : runners.of(process.id)),
        appMachine(),
        ...machines,
      ],
      ...options.perNode?.(process),
    }),
  });
  const q = cluster.connect();
  const deploy = async (next, { force = false, timeoutMs = 10_000 } = {}) => {
    const code = next.code ?? String(apps.push(loadApp(next)) - 1);
    const bundle = { file: "app.ts", code, manifest: load(code).manifest, startRunner: inProcessRunners(load) };
    const { clock } = q.process;
    const plan = await planDeploy(q, clock, bundle, { force, timeoutMs });
    return { plan, ...(await applyDeploy(q, clock, bundle, plan, { force, timeoutMs })) };
  };
  if (module !== null) await deploy(module);
  return { cluster, world: cluster.world, q, deploy, faults, runners };
}

export async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}
