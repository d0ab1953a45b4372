import type { ServerProcess } from './server-process.ts'

/** Waits for the line of `ternmq start --temporary`. */
export async function addressesOf(server: ServerProcess): Promise<Readonly<Record<string, string>>> {
  return JSON.parse(await server.printed(/^.*\n/))
}
