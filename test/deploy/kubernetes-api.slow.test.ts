import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { freePorts } from "quorate";
import { parseAllDocuments } from "yaml";
import { ROOT, withoutHistory } from "../compat/releases.ts";
import { exampleFile, lacks, readExample } from "./files.ts";

const skip = lacks("kube-apiserver", "--version") || lacks("etcd", "--version") || lacks("kubectl", "help");

/** The server of the Kubernetes API, without anything that runs pods. */
interface Api {
  /** Runs `kubectl` as an administrator. Returns what it printed, and throws if it fails. */
  kubectl(args: readonly string[], input?: string): string;
  /** The arguments with which `kubectl` reaches this server. */
  readonly access: readonly string[];
  /** Starts the controller that creates the pods of StatefulSets. */
  startController(): void;
  stop(): Promise<void>;
}

async function startApi(folder: string): Promise<Api> {
  const [etcdPort, peerPort, apiPort] = await freePorts(3);
  const { publicKey, privateKey } = generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  writeFileSync(join(folder, "key.pub"), publicKey);
  writeFileSync(join(folder, "key"), privateKey);
  writeFileSync(join(folder, "tokens.csv"), "admin,admin,admin,system:masters\n");
  const log = openSync(join(folder, "log"), "a");
  const start = (program: string, options: Readonly<Record<string, string>>): ChildProcess => {
    const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    return spawn(program, args, { cwd: folder, stdio: ["ignore", log, log] });
  };
  const peer = `http://127.0.0.1:${peerPort}`;
  const store = `http://127.0.0.1:${etcdPort}`;
  const etcd = start("etcd", {
    "data-dir": "etcd",
    "listen-client-urls": store,
    "advertise-client-urls": store,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
  });
  const server = start("kube-apiserver", {
    "etcd-servers": store,
    "cert-dir": "certs",
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "secure-port": String(apiPort),
    "service-account-issuer": "https://kubernetes.example",
    "service-account-key-file": "key.pub",
    "service-account-signing-key-file": "key",
    "service-cluster-ip-range": "10.0.0.0/24",
    "token-auth-file": "tokens.csv",
    "disable-admission-plugins": "ServiceAccount",
  });
  const access = ["--server", `https://127.0.0.1:${apiPort}`, "--insecure-skip-tls-verify", "--token", "admin"];
  const run = (args: readonly string[], input = ""): ReturnType<typeof spawnSync> =>
    spawnSync("kubectl", [...access, ...args], { encoding: "utf8", input });
  while (run(["get", "namespace", "default"]).status !== 0) {
    assert.equal(server.exitCode, null, readFileSync(join(folder, "log"), "utf8"));
  }
  const children = [server, etcd];
  return {
    access,
    startController() {
      const kubeconfig = {
        apiVersion: "v1",
        kind: "Config",
        "current-context": "test",
        contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
        clusters: [{ name: "test", cluster: { server: access[1], "insecure-skip-tls-verify": true } }],
        users: [{ name: "admin", user: { token: "admin" } }],
      };
      writeFileSync(join(folder, "kubeconfig"), JSON.stringify(kubeconfig));
      const options = { kubeconfig: "kubeconfig", controllers: "statefulset", "leader-elect": "false" };
      children.unshift(start("kube-controller-manager", { ...options, "secure-port": "0" }));
    },
    kubectl(args, input) {
      const { status, stdout, stderr } = run(args, input);
      assert.equal(status, 0, String(stderr));
      return String(stdout);
    },
    async stop() {
      for (const child of children) {
        child.kill("SIGKILL");
        if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
      }
    },
  };
}

test("the Kubernetes API accepts the resources, and the pods meet its strictest standard", { skip }, async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-kubernetes-"));
  const api = await startApi(folder);
  try {
    api.kubectl(["apply", "--dry-run=server", "--validate=strict", "--filename", exampleFile("kubernetes.yaml")]);
    api.kubectl(["label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted"]);
    const resources = parseAllDocuments(readExample("kubernetes.yaml")).map((document) => document.toJS() as Resource);
    const { template } = resources.find(({ kind }) => kind === "StatefulSet")!.spec;
    const volumes = [...template.spec.volumes, { name: "data", emptyDir: {} }];
    const pod = { ...template, metadata: { name: "quorate-0" }, spec: { ...template.spec, volumes } };
    const text = JSON.stringify({ apiVersion: "v1", kind: "Pod", ...pod });
    assert.match(api.kubectl(["apply", "--dry-run=server", "--filename", "-"], text), /^pod\/quorate-0 created/u);
  } finally {
    await api.stop();
    rmSync(folder, { recursive: true });
  }
});

for (const commit of ["6162fca6", "db6003e8"] as const) {
  test(`the file upgrades that of ${commit}`, { skip: skip || withoutHistory(commit) }, async (context) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-kubernetes-"));
    const api = await startApi(folder);
    context.after(() => api.stop().then(() => rmSync(folder, { recursive: true })));
    const old = execFileSync("git", ["show", `${commit}:deploy/kubernetes.yaml`], { cwd: ROOT, encoding: "utf8" });
    const present = readExample("kubernetes.yaml");
    const documentedPatch = /kubectl patch statefulset quorate --patch '(.*)'/u.exec(
      readExample("../docs/operating/upgrading.md"),
    )![1]!;
    for (const flags of [[], ["--server-side"]]) {
      const apply = (file: string): string => api.kubectl(["apply", ...flags, "--filename", "-"], file);
      apply(old);
      if (flags.length > 0) api.kubectl(["patch", "statefulset", "quorate", "--patch", documentedPatch]);
      apply(present);
      apply(present);
      const strategy = api.kubectl(["get", "statefulset", "quorate", "-o", "jsonpath={.spec.updateStrategy}"]);
      assert.deepEqual(JSON.parse(strategy), { type: "OnDelete" });
      api.kubectl(["delete", "--filename", "-"], present);
    }
  });
}

test("roll.sh replaces a pod only while all others are ready", { skip }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-kubernetes-"));
  const api = await startApi(folder);
  context.after(() => api.stop().then(() => rmSync(folder, { recursive: true })));
  api.startController();
  api.kubectl(["apply", "--filename", exampleFile("kubernetes.yaml")]);
  const imageOf = (pod: number): string =>
    api.kubectl(["get", "pod", `quorate-${pod}`, "--ignore-not-found", "-o", "jsonpath={.spec.containers[0].image}"]);
  // No kubelet runs, so the test reports the pods as ready.
  const becomeReady = (pod: number, image: string): void => {
    while (imageOf(pod) !== image);
    const status = JSON.stringify({ status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } });
    api.kubectl(["patch", "pod", `quorate-${pod}`, "--subresource=status", "--type=merge", "--patch", status]);
  };
  for (const pod of [1, 2]) becomeReady(pod, "quorate");
  api.kubectl(["set", "image", "statefulset/quorate", "quorate=quorate:2"]);
  const roll = spawn(exampleFile("roll.sh"), api.access, { stdio: ["ignore", "pipe", "inherit"] });
  context.after(() => void roll.kill());
  const exit = once(roll, "exit");
  const replaced: number[] = [];
  for await (const line of createInterface({ input: roll.stdout })) {
    if (line.startsWith("replacing")) replaced.push(Number(line.at(-1)));
    if (!line.startsWith("waiting:")) continue;
    assert.equal(line, "waiting: 2 of 3 pods are ready");
    for (const pod of [0, 1, 2]) if (!replaced.includes(pod)) assert.equal(imageOf(pod), "quorate");
    becomeReady(replaced.at(-1)!, "quorate:2");
  }
  assert.deepEqual(await exit, [0, null]);
  assert.deepEqual(replaced, [0, 2, 1]);
});

interface Resource {
  readonly kind: string;
  readonly spec: { readonly template: { readonly spec: { readonly volumes: readonly object[] } } };
}
