import type { Command } from 'commander'
import { MqError } from '../../base/errors.ts'
import { addressesOf } from '../../base/written/address.ts'
import { terminalText } from '../../base/written/terminal-text.ts'
import { IF_EXISTS, nothingDeletedText } from '../deletion.ts'
import { table } from '../verb.ts'
import { printOutput } from './command-output.ts'
import { readContexts, unknownContext, writeContexts } from './contexts.ts'
import type { CliEnvironment } from './environment.ts'
import { show } from './screen.ts'

/** Registers the `ternmq context` commands, which manage saved cluster addresses. */
export function addContexts(program: Command, environment: CliEnvironment): void {
  const command = program.command('context').description('save clusters by name, and choose the default one')
  command
    .command('list')
    .description('list all contexts')
    .option('--json', 'print JSON')
    .option('--names', 'print only the names, one per line')
    .action(async ({ json, names }: { json?: boolean; names?: boolean }) => {
      const { current, namesrvByName } = await readContexts(environment)
      if (names)
        return show(environment, [...namesrvByName.keys()].map((name) => `${terminalText(name)}\n`).join(''))
      const rows = [...namesrvByName].map(([name, namesrv]) => ({ name, namesrv, current: name === current }))
      printOutput(table(rows, ['name', 'namesrv', 'current']), {
        isJson: json === true,
        environment,
        empty: 'No contexts are saved. Add one with ternmq context add.',
      })
    })
  command
    .command('add <name> <namesrv>')
    .description('add or change a context')
    .action(async (name: string, namesrv: string) => {
      if (addressesOf(namesrv).length === 0)
        throw new MqError('invalidParameter', 'The address is empty: use host:port, such as localhost:9876.')
      const { current, namesrvByName } = await readContexts(environment)
      await writeContexts(environment, {
        current: current ?? name,
        namesrvByName: new Map([...namesrvByName, [name, namesrv]]),
      })
      const isCurrent = (current ?? name) === name
      const before = namesrvByName.get(name) ?? namesrv
      const replaced = before === namesrv ? '' : ` Until now it was ${before}.`
      show(
        environment,
        `Context ${name} is ${namesrv}${isCurrent ? ', and the default for commands' : ''}.${replaced}\n`,
      )
    })
  command
    .command('use <name>')
    .description('make a context the default')
    .action(async (name: string) => {
      const { namesrvByName } = await readContexts(environment)
      if (!namesrvByName.has(name)) throw unknownContext(name, namesrvByName)
      await writeContexts(environment, { current: name, namesrvByName })
      const { NAMESRV_ADDR } = environment.variables
      show(
        environment,
        NAMESRV_ADDR
          ? `Context ${name} is now the default, but NAMESRV_ADDR is set and has precedence (${NAMESRV_ADDR}).\n`
          : `Commands now use ${name} (${namesrvByName.get(name)}).\n`,
      )
    })
  addRemoveCommand(command, environment)
}

function addRemoveCommand(command: Command, environment: CliEnvironment): void {
  command
    .command('remove <name>')
    .description('remove a context')
    .option('--if-exists', IF_EXISTS.about)
    .action(async (name: string, { ifExists }: { readonly ifExists?: boolean }) => {
      const { current, namesrvByName } = await readContexts(environment)
      if (!namesrvByName.has(name)) {
        const missing = unknownContext(name, namesrvByName, '')
        if (!ifExists) throw missing
        return show(environment, `${nothingDeletedText(missing.message)}\n`)
      }
      const left = new Map([...namesrvByName].filter(([each]) => each !== name))
      await writeContexts(environment, {
        current: current === name ? undefined : current,
        namesrvByName: left,
      })
      const next =
        current === name ? ' No context is the default now. Choose one with ternmq context use.' : ''
      show(environment, `Removed context ${name}.${left.size > 0 ? next : ''}\n`)
    })
}
