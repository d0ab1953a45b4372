/** The client for Node.js names itself HTTP in its headers. */
export const NODE_JS: ReadonlySet<string> = new Set(['HTTP', 'NODE_JS'])

/**
 * Whether a client is a release for Node.js up to 1.0.8. The gateway makes up for their faults with several
 * addresses, with several topics, and with the delays of retries. Later releases may not have them.
 */
export function isEarlyNodeClient(language: string, version: string): boolean {
  return NODE_JS.has(language) && /^1\.0\.[0-8]$/.test(version)
}
