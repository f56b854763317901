import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { lacksKubernetes as skip, startApi } from "../deploy/kubernetes-api.ts";
import { BIN } from "../quorate/command.ts";
import { limitText } from "../real-time.ts";
import { Testbed } from "./servers.ts";

const CERTIFICATES = {
  "etcd-cafile": "certs/client/ca.crt",
  "etcd-certfile": "certs/client/tls.crt",
  "etcd-keyfile": "certs/client/tls.key",
};
const configMap = (name: string, value = "") =>
  JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name }, data: { value } });

for (const tls of [false, true]) {
  test(
    `Kubernetes ${tls ? "with TLS and no cache" : "with its cache"} survives the leader's death, and a restore`,
    { skip },
    async (context) => {
      const bed = new Testbed(context);
      const nodes = await bed.startNodes({ tls });
      const api = await startApi(bed, {
        "etcd-servers": nodes.urls.join(),
        "etcd-compaction-interval": "20s",
        "watch-cache": !tls,
        ...(tls && CERTIFICATES),
      });
      const quorate = (...args: string[]) =>
        bed.run(process.execPath, [
          BIN,
          ...args,
          `--endpoints=${nodes.endpoints.join()}`,
          ...(tls ? ["--tls=certs/client"] : []),
        ]);
      const create = (name: string, value?: string) =>
        api.kubectl(["create", "--filename", "-"], configMap(name, value));
      const watch = bed.start("kubectl", [...api.access, "get", "configmaps", "--watch", "--output=name"], {
        stdio: ["ignore", "pipe", "ignore"],
      });
      const watched = createInterface({ input: watch.stdout! })[Symbol.asyncIterator]();
      create("full", "x".repeat(2 ** 20));
      assert.equal((await watched.next()).value, "configmap/full");
      // The compactor of Kubernetes panics if its key has vanished, so the backup must have it.
      await bed.until(async () => assert.match(await quorate("kv", "get", "compact_rev_key"), /\d/u));
      await quorate("snapshot", "save", "backup");

      await nodes.kill(JSON.parse(await quorate("status", "--json", `--timeout=${limitText(10)}`))[0].leader);
      for (const name of ["later-1", "later-2", "later-3"]) {
        create(name);
        assert.equal((await watched.next()).value, `configmap/${name}`);
      }
      api.kubectl(["label", "configmap", "later-1", "changed=yes"]);
      api.kubectl(["delete", "configmap", "later-2"]);
      assert.equal(
        api.kubectl(["get", "configmaps", "--chunk-size=2", "--output=name"]),
        "configmap/full\nconfigmap/later-1\nconfigmap/later-3\n",
      );

      for (const id of [1, 2, 3]) await nodes.kill(id);
      rmSync(join(bed.folder, "data"), { recursive: true });
      await bed.run(process.execPath, [BIN, "snapshot", "restore", "backup", "--data=data", "--unsafe-replace"]);
      await Promise.all([1, 2, 3].map(nodes.start));
      await bed.until(async () => {
        const cached = await bed.run("kubectl", [
          ...api.access,
          "get",
          "--raw",
          "/api/v1/namespaces/default/configmaps?resourceVersion=0",
        ]);
        assert.deepEqual(
          JSON.parse(cached).items.map((item) => item.metadata.name),
          ["full"],
        );
      });
      create("later-1");
    },
  );
}
