// The application of `bench overload`: a method whose CPU time its caller chooses.
import { room } from "quorate";

export const hashes = room({
  name: "hashes",
  state: { hash: 1 },
  methods: {
    mix(c, rounds: number) {
      let { hash } = c.state;
      for (let round = 0; round < rounds; round++) hash = (Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d) + round) | 0;
      c.state.hash = hash;
    },
  },
});
