import axios from "axios";
import express from "express";

const app = express();
app.post("/orders/:id", express.json(), async ({ params, body }, reply) => {
  const { data } = await axios.post("http://stock:4000/take", { ...params, ...body }, { timeout: 500 });
  reply.json({ ...data, receipt: Math.random() });
});
app.use((error, _request, reply, _next) => reply.status(502).json({ code: error.code }));
app.listen(3000);
