// The application of `bench overload`: a method whose time its caller chooses.
import { room } from "quorate";

export const orders = room({
  name: "orders",
  state: { count: 0 },
  methods: {
    /** It blocks its runner without computing. Three computing runners would take a small machine away from its nodes. */
    add(c, ms: number) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
      c.state.count += 1;
    },
  },
});
