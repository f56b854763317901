/** The connections to one database in one run. */
import type { Connection } from "../connections.ts";
import type { Story } from "../story.ts";
import { ConnectionNames } from "./connection-names.ts";
import type { CreateDecoder } from "./decoder.ts";
import { Session } from "./session.ts";

export class Sessions {
  /** By the address and port of the client. */
  readonly byAddress: Map<string, Session> = new Map();
  readonly #createDecoder: CreateDecoder;
  /** By the name of the client. */
  readonly #names = new Map<string, ConnectionNames>();

  constructor(createDecoder: CreateDecoder) {
    this.#createDecoder = createDecoder;
  }

  create(story: Story, connection: Connection): Session {
    const names = this.#names.getOrInsertComputed(connection.client, () => new ConnectionNames());
    return new Session(story, connection, this.#createDecoder, names);
  }
}
