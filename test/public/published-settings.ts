import type { Command } from 'commander'
import type { Entry } from './entry.ts'
import { environmentSettings, flagName, settingNames, settingOf, silent } from './product.ts'

/** Settings with type, limits, unit, default, flag and environment variable. */
export function publishedSettings(program: Command): Entry[] {
  // commands that start a server
  const servers = program.commands.filter(({ options }) =>
    options.some(({ long }) => long === '--print-config'),
  )
  if (servers.length === 0)
    throw new Error('no command has --print-config, by which this test finds commands that start a server')
  const variables = variablesOfSettings()
  return settingNames.map((name) => {
    const { bounds, fallback, form, isDynamic, isSecret } = settingOf(name)
    const flag = `--${flagName(name)}`
    // the flag of a secret only prints a refusal
    const hasFlag = !isSecret && servers.every(({ options }) => options.some(({ long }) => long === flag))
    const facts = [
      ...typesOf(form),
      ...limitsOf(bounds),
      `default ${String(fallback) || '(empty)'}`,
      ...(isDynamic ? ['can change at run time'] : []),
      ...(hasFlag ? [flag] : []),
      ...(variables.get(name) ?? []),
    ]
    return { name, facts, isOptional: false, isGiven: false, isReceived: false }
  })
}

/** Types of `<n>`, `<text>`, `true|false`, or a list of allowed values. */
function typesOf(form: string): string[] {
  if (form === '<n>') return ['integer']
  if (form === 'true|false') return ['boolean']
  return form.startsWith('<') ? ['text'] : form.split('|')
}

/**
 * Range and unit of a text such as `1 to 600000 ms`. Limits of text values are described in words,
 * which may change.
 */
function limitsOf(bounds: string): string[] {
  const [, range, unit] = /^(-?\d+ to -?\d+)(?: (\S+))?$/.exec(bounds) ?? []
  return [range, unit].filter((fact) => fact !== undefined)
}

/**
 * Names of the environment variables by setting. To find them, each variable that is read returns
 * its own name as value.
 */
function variablesOfSettings(): Map<string, string[]> {
  const found = new Map<string, string[]>()
  const known = new Set<string>()
  const variables = new Proxy<Record<string, string>>(
    { TERNMQ_: '' },
    { get: (_, name) => (known.has(String(name)) ? undefined : name) },
  )
  for (;;) {
    const given = environmentSettings(variables, silent)
    if (Object.keys(given).length === 0) return found
    for (const [setting, variable] of Object.entries(given)) {
      known.add(variable)
      found.set(setting, [...(found.get(setting) ?? []), variable])
    }
  }
}
