import type { Request } from "./request.ts";

/** Requests that wait, in the order in which they were added. */
export class RequestQueue {
  /** Also contains requests that were removed. They are deleted once they are more than half. */
  #requests: (Request | undefined)[] = [];
  /** Index of the first request that waits. */
  #head = 0;
  #size = 0;

  /** Number of requests that wait. */
  get size(): number {
    return this.#size;
  }

  get first(): Request | undefined {
    return this.#requests[this.#head];
  }

  add(request: Request): void {
    this.#requests.push(request);
    this.#size += 1;
  }

  removeFirst(): void {
    this.#requests[this.#head] = undefined;
    this.#handleRemoval();
  }

  /**
   * Removes a request that has ended while it was waiting. Must be called once for each such request.
   */
  removeEnded(): void {
    this.#handleRemoval();
  }

  #handleRemoval(): void {
    this.#size -= 1;
    const requests = this.#requests;
    // Usually the only request is removed at once. Setting the length would call into the runtime.
    if (requests.length === 1) requests.pop();
    else if (this.#size === 0) requests.length = 0;
    else if (this.#size * 2 < requests.length) this.#requests = requests.filter(isWaiting);
    else {
      while (this.#head < requests.length && !isWaiting(requests[this.#head])) this.#head += 1;
      return;
    }
    this.#head = 0;
  }
}

function isWaiting(request: Request | undefined): boolean {
  return request?.isOver === false;
}
