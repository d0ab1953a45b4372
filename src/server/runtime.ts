import { MqError } from '../base/errors.ts'

/**
 * Checks that this process can run a server. Under Bun a server would listen and never respond, because
 * `SharedBufferReads` uses the socket handles of Node.js. gRPC and Raft fail there without `SharedBufferReads` too.
 * @throws MqError notSupported
 */
export function checkServerRuntime(): void {
  const { bun } = process.versions
  if (bun === undefined) return
  throw new MqError(
    'notSupported',
    `the server and the test broker cannot run under Bun ${bun}, because they use socket internals of Node.js. Start the server with Node.js 20.19 or newer; ternmq/client can connect to it from Bun`,
  )
}
