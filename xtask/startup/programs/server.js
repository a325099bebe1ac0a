// An HTTP server on port 8000: server.js bare|express|fastify [MODULE TO LOAD...]
const [kind, ...modules] = process.argv.slice(2);
modules.forEach(require);
if (kind === "express") {
  require("express")().get("/", (_, response) => response.send("ok")).listen(8000);
} else if (kind === "fastify") {
  require("fastify")().get("/", async () => "ok").listen({ host: "0.0.0.0", port: 8000 });
} else {
  require("http").createServer((_, response) => response.end("ok")).listen(8000);
}
