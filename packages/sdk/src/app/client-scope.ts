import type { Clock } from "@quorate/base";
import type { ConnectOptions } from "../connect-options.ts";
import { type AppScope, onceKeyspacesOf, scopeOfToken } from "./app-scope.ts";

/**
 * The scope of one client. With a token function, the first token that a node accepts decides, so a wrong token fixes
 * nothing. Later tokens never change the scope: a repeated transaction would miss its idempotency key, and run twice.
 */
export class ClientScope {
  /** Null until a client with a token function has connected. */
  current: AppScope | null;
  readonly #decision = Promise.withResolvers<void>();
  /** Resolves when a client with a token function has connected. */
  readonly decided: Promise<void> = this.#decision.promise;
  readonly #warn: (message: string) => void;
  readonly #warnedOf = new Set<string>();

  constructor(token: ConnectOptions["token"], clock: Clock, onWarning: (message: string) => void) {
    this.current = typeof token === "function" ? null : scopeOfToken(token);
    this.#warn = (message) => clock.endOfTurn(() => onWarning(message));
  }

  noteAccepted(token: string): void {
    const scope = scopeOfToken(token);
    this.current ??= scope;
    this.#decision.resolve();
    const [kept, other] = [this.current, scope].map((each) => onceKeyspacesOf(each).join(" and ")) as [string, string];
    if (other === kept || this.#warnedOf.has(other)) return;
    this.#warnedOf.add(other);
    this.#warn(
      `the new token is for the idempotency keys in ${other}, but this client keeps using those in ${kept}. ` +
        "Schedules, and transactions with an idempotencyKey, fail with DENIED if the token does not allow that. " +
        "Make the token with the --app-name and --app-scope of the old one, or restart this program to change the scope",
    );
  }
}
