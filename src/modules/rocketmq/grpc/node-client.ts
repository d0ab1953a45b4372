/** Language names of the Node.js client, which calls itself HTTP in its headers. */
export const NODE_JS_LANGUAGES: ReadonlySet<string> = new Set(['HTTP', 'NODE_JS'])

/**
 * Whether a client is a Node.js release up to 1.0.8. The gateway works around their bugs with several addresses,
 * several topics, and retry delays. Later releases may not have these bugs.
 */
export function isEarlyNodeClient(language: string, version: string): boolean {
  return NODE_JS_LANGUAGES.has(language) && /^1\.0\.[0-8]$/.test(version)
}
