import { writeFileSync } from 'node:fs'

/** Settings of a server, by name. */
export type Properties = Readonly<Record<string, string | number | boolean>>

/** Writes a file of settings as both servers read it with `-c`. */
export function writeProperties(path: string, values: Properties): void {
  const lines = Object.entries(values).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(path, lines.join(''))
}
