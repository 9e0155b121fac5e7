import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { IncomingHttpHeaders } from "node:http";
import { createServer, type Server } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./process";
import { listen } from "./smtp";

export interface Received {
  method: string;
  path: string;
  headers: IncomingHttpHeaders;
  body: Buffer;
}

/** An HTTPS server on loopback, as a push service or a mailing list. It redirects /moved to /target. */
export class HttpsHost {
  readonly requests: Received[] = [];
  origin = "";
  /** Requests for which this is true get 404, and are not recorded. */
  refuses = (_: Received): boolean => false;
  private readonly directory = mkdtempSync(join(tmpdir(), "postino-https-"));
  readonly certificate = join(this.directory, "cert.pem");
  private server: Server | undefined;

  async start(): Promise<void> {
    const key = join(this.directory, "key.pem");
    const options = `req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=host
      -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE`.split(/\s+/);
    execFileSync("openssl", [...options, "-keyout", key, "-out", this.certificate], { stdio: "pipe" });
    this.server = createServer(
      { key: readFileSync(key), cert: readFileSync(this.certificate) },
      async (request, response) => {
        const { method = "", url: path = "", headers } = request;
        const received = { method, path, headers, body: Buffer.concat(await request.toArray()) };
        if (this.refuses(received)) return void response.writeHead(404).end();
        this.requests.push(received);
        response.writeHead(path === "/moved" ? 307 : 201, { Location: "/target" }).end();
      },
    );
    this.origin = `https://127.0.0.1:${await listen(this.server)}`;
  }

  next(): Promise<Received> {
    return until("a request", async () => this.requests.shift());
  }

  stop(): void {
    this.server?.close();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
