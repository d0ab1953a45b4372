import { nodeOf, versionOf } from './node-package.ts'

/** Ends the name of a TernMQ server that runs on another major version of Node.js, as in `ternmq-node24`. */
const NODE_SUFFIX = /(?<=^ternmq.*)-node(\d+)$/

/** TernMQ on the oldest supported Node.js, with its title in reports. */
export const ON_NODE_20 = { 'ternmq-node20': 'Node.js 20' } as const

export function isTernmq(server: string): boolean {
  return baseNameOf(server) === 'ternmq'
}

/** The name of a server without its version of Node.js. */
export function baseNameOf(server: string): string {
  return server.replace(NODE_SUFFIX, '')
}

/** The Node.js of a server, which is installed on first use, and its name in reports. Default: that of the bench. */
export function nodeFor(server: string): { readonly path: string; readonly shown: string } {
  const major = NODE_SUFFIX.exec(server)?.[1]
  if (major === undefined) return { path: process.execPath, shown: 'node' }
  const path = nodeOf(major)
  return { path, shown: `node@${versionOf(path)}` }
}

/** The title of the column with the ratios of a TernMQ server to its peer. */
export function ratioTitleOf(server: string): string {
  const major = NODE_SUFFIX.exec(server)?.[1]
  return major === undefined ? 'ratio' : `ratio on ${major}`
}
