import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { findProgram } from "../programs.ts";
import type { ServerKind } from "../server-kind.ts";
import { RedisDecoder } from "./decoder.ts";

const SOCKET_NAME = "redis.sock";
const SETTINGS_NAME = "redis.conf";
/** jemalloc's thread would change the statistics of memory at any time. */
const SETTINGS = 'save ""\njemalloc-bg-thread no\n';

export const REDIS: ServerKind = {
  name: "Redis",
  port: 6379,
  keepAliveMs: 300_000,
  refusesRoot: false,
  socketName: SOCKET_NAME,
  packageName: "redis-server",
  createDecoder: (listener) => new RedisDecoder(listener),
  findProgram: () => findProgram(["redis-server", "valkey-server"]),

  async initialize({ workspace, dataFolder }, { password }) {
    workspace.addFile(join(dataFolder, SETTINGS_NAME), `${SETTINGS}requirepass ${password}\n`);
  },

  listArguments: ({ dataFolder, socketFolder }, access) => [
    ...[join(dataFolder, SETTINGS_NAME), "--dir", dataFolder],
    ...(access === null
      ? ["--port", "0", "--unixsocket", join(socketFolder, SOCKET_NAME)]
      : ["--port", String(access.port), "--bind", "127.0.0.1"]),
  ],

  urlOf: ({ port, password }) => `redis://:${password}@127.0.0.1:${port}`,

  async save(_installation, _server, { port, password }) {
    const socket = connect(port, "127.0.0.1");
    socket.end(`AUTH ${password}\r\nCONFIG SET requirepass ""\r\nCONFIG REWRITE\r\nSHUTDOWN SAVE\r\n`);
    const replies = await text(socket);
    if (replies.includes("-")) throw new Error(`the server cannot save its state after setUp: ${replies}`);
  },
};
