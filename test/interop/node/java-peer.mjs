import { execFile } from 'node:child_process'

/** Starts the official Java client as the other side. It is killed after two minutes. */
export function javaPeer(...words) {
  const { command, args, env } = JSON.parse(process.env.INTEROP_JAVA ?? 'null')
  return execFile(command, [...args, ...words], { env: { ...process.env, ...env }, timeout: 120_000 })
}
