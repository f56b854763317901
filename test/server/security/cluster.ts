import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClientFrame, ServerFrame } from "@quorate/client";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { formatOwnerUri } from "@quorate/net/node";
import { WebSocket } from "ws";
import { createNode, freePorts, type NodeOptions, type EmbeddedNode } from "quorate";
import {
  type CertificateWithKey,
  makeAuthority,
  makeCertificate,
} from "../../../packages/cli/src/security/make-certificates.ts";
import { describeEvent } from "../../../packages/server/src/observe/event-lines.ts";
import { hashOf, newToken, type StoredToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";

/** The name of the cluster in these tests. */
export const CLUSTER = "vault";

/** Options of `SecuredCluster.certify`. */
export interface CertifyOptions {
  /** The authority that signs the certificate. Default: that of the cluster. */
  readonly signer?: CertificateWithKey;
  /** The authority to trust. Default: that of the cluster. */
  readonly trusted?: CertificateWithKey;
  readonly days?: number;
  /** Default: none, as for a client. */
  readonly hosts?: readonly string[];
}

/** A cluster in this process that requires certificates or tokens. */
export interface SecuredCluster {
  readonly folder: string;
  readonly authority: CertificateWithKey;
  readonly endpoints: readonly string[];
  readonly nodes: (EmbeddedNode | null)[];
  /** All events of the nodes, in the form in which the nodes log them. */
  readonly logged: string[];
  /** A TLS folder that trusts the cluster and has no certificate. */
  readonly trustOnly: string;
  /** Writes a TLS folder and returns its path. */
  certify(name: string, uri: string, options?: CertifyOptions): Promise<string>;
  /** Adds a token to the file of the nodes, and returns it. */
  addToken(name: string, grants: Partial<StoredToken>): string;
  /** Removes a token from the file of the nodes. The returned function adds it again. */
  removeToken(name: string): () => void;
  stop(): Promise<void>;
}

/** Sends one frame to a node without the client library, and returns the answer to it. */
export async function sendRaw(url: string, tls: string, token: string, ...sent: ClientFrame[]): Promise<ServerFrame> {
  const socket = new WebSocket(`${url}/client`, ["quorate.v1"], { ca: readFileSync(join(tls, "ca.crt")) });
  const answer = new Promise<ServerFrame>((resolve) => {
    socket.on("message", (message: Buffer) => {
      const frames = decodeServerFrames(message);
      // The first message is the server's hello.
      if (frames.length === 0) socket.send(encodeClientFrames(sent));
      for (const each of frames) if ("id" in each) resolve(each);
    });
  });
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: CLUSTER, credential: token }));
  await answer;
  socket.close();
  return answer;
}

/** Starts a cluster that requires certificates or tokens. */
export async function startSecured(count: number, more: Partial<NodeOptions> = {}): Promise<SecuredCluster> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-security-"));
  const authority = await makeAuthority(CLUSTER);
  const tokensFile = join(folder, "tokens.json");
  let tokens: readonly StoredToken[] = [];
  const logged: string[] = [];
  const certify: SecuredCluster["certify"] = async (name, uri, options = {}) => {
    const { signer = authority, trusted = authority, days = 1, hosts = [] } = options;
    const path = join(folder, name);
    const { cert, key } = await makeCertificate(signer, { name, uri, hosts, days });
    mkdirSync(path, { recursive: true });
    for (const [file, text] of Object.entries({ "ca.crt": trusted.cert, "tls.crt": cert, "tls.key": key })) {
      writeFileSync(join(path, file), text);
    }
    return path;
  };
  const save = (changed: readonly StoredToken[]): void => {
    tokens = changed;
    writeTokens(tokensFile, tokens);
  };
  save([]);
  const trustOnly = join(folder, "trust-only");
  mkdirSync(trustOnly);
  writeFileSync(join(trustOnly, "ca.crt"), authority.cert);
  const ports = await freePorts(count);
  const peers = Object.fromEntries(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const nodes: (EmbeddedNode | null)[] = await Promise.all(
    ports.map(async (_, index) =>
      createNode({
        cluster: CLUSTER,
        id: index + 1,
        data: join(folder, `data-${index + 1}`),
        peers,
        tls: await certify(`node-${index + 1}`, formatOwnerUri(CLUSTER, { node: index + 1 }), { hosts: ["127.0.0.1"] }),
        tokens: tokensFile,
        onError: () => undefined, // The events have these errors too.
        onEvent(event) {
          const stack = "error" in event ? [event.error.stack, (event.error.cause as Error | undefined)?.stack] : [];
          logged.push([describeEvent(event).text, JSON.stringify(event), ...stack].join("\n"));
        },
        ...more,
      }),
    ),
  );
  return {
    folder,
    authority,
    endpoints: ports.map((port) => `127.0.0.1:${port}`),
    nodes,
    logged,
    trustOnly,
    certify,
    addToken(name, grants) {
      const token = newToken();
      save([
        ...tokens,
        {
          name,
          sha256: hashOf(token),
          read: [],
          write: [],
          lock: [],
          machines: [],
          metrics: false,
          admin: false,
          ...grants,
        },
      ]);
      return token;
    },
    removeToken(name) {
      const removed = tokens.filter((token) => token.name === name);
      save(tokens.filter((token) => token.name !== name));
      return () => save([...tokens, ...removed]);
    },
    async stop() {
      await Promise.all(nodes.map(async (node) => node?.close()));
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
