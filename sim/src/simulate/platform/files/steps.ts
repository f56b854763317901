/** Work of several system calls. A synchronous call makes them at once, and an asynchronous one with delays in between. */
import { naming, type SystemCall } from "../../files/errors.ts";

/** Yields between two system calls: nothing if the same thread goes on, and otherwise `new-request`. */
export type Steps<T> = Generator<"new-request" | undefined, T, void>;

export function finish<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

// oxlint-disable-next-line require-yield -- nothing lies between the system calls if there is only one
export function* oneStep<T>(work: () => T): Steps<T> {
  return work();
}

/** Like {@link naming}. */
export function* namingSteps<T>(call: SystemCall, steps: Steps<T>): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    return naming(call, () => {
      throw error;
    });
  }
}
