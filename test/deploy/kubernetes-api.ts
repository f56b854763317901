import assert from "node:assert/strict";
import { type ChildProcess, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "quorate";
import { kill, type Testbed, toFlags } from "../etcd/servers.ts";
import { lacks } from "./files.ts";

export const lacksKubernetes = lacks("kube-apiserver", "--version") || lacks("kubectl", "help");

/** The server of the Kubernetes API, without anything that runs pods. */
interface Api {
  /** Runs `kubectl` as an administrator. Returns what it printed, and throws if it fails. */
  kubectl(args: readonly string[], input?: string): string;
  /** The arguments with which `kubectl` reaches this server. */
  readonly access: readonly string[];
  /** Starts the controller that creates the pods of StatefulSets. */
  startController(): void;
  stop(): Promise<void>;
  /** Starts it again at the same address, with another store. */
  start(storeFlags: Record<string, unknown>): Promise<void>;
}

export async function startApi(bed: Testbed, storeFlags: Record<string, unknown>): Promise<Api> {
  const { folder } = bed;
  const [apiPort] = await freePorts(1);
  const { publicKey, privateKey } = generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  writeFileSync(join(folder, "key.pub"), publicKey);
  writeFileSync(join(folder, "key"), privateKey);
  writeFileSync(join(folder, "tokens.csv"), "admin,admin,admin,system:masters\n");
  const start = (program: string, options: Record<string, unknown>) => bed.start(program, toFlags(options));
  const flags = {
    "cert-dir": "api-certs",
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "secure-port": String(apiPort),
    "service-account-issuer": "https://kubernetes.example",
    "service-account-key-file": "key.pub",
    "service-account-signing-key-file": "key",
    "service-cluster-ip-range": "10.0.0.0/24",
    "token-auth-file": "tokens.csv",
    "disable-admission-plugins": "ServiceAccount",
  };
  const access = ["--server", `https://127.0.0.1:${apiPort}`, "--insecure-skip-tls-verify", "--token", "admin"];
  const run = (args: readonly string[], input = ""): ReturnType<typeof spawnSync> =>
    spawnSync("kubectl", [...access, ...args], { encoding: "utf8", input });
  let server: ChildProcess;
  const startServer = async (ofStore: Record<string, unknown>): Promise<void> => {
    server = start("kube-apiserver", { ...ofStore, ...flags });
    bed.requireAlive(server);
    // Until it is ready, the server ends itself if its store is away for some seconds.
    await bed.until(() => bed.run("kubectl", [...access, "get", "--raw", "/readyz"]));
    await bed.until(() => bed.run("kubectl", [...access, "get", "namespace", "default"]));
  };
  await startServer(storeFlags);
  return {
    access,
    start: startServer,
    stop: () => kill(server),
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
      start("kube-controller-manager", { ...options, "secure-port": "0" });
    },
    kubectl(args, input) {
      const { status, stdout, stderr } = run(args, input);
      assert.equal(status, 0, String(stderr));
      return String(stdout);
    },
  };
}
