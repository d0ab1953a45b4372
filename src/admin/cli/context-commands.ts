import { resolve } from 'node:path'
import type { Command } from 'commander'
import { MqError, messageOf } from '../../base/errors.ts'
import { addressesOf } from '../../base/written/address.ts'
import { terminalText } from '../../base/written/terminal-text.ts'
import { decodeUserText } from '../../base/written/text.ts'
import { booleanOf } from '../../base/written/values.ts'
import { IF_EXISTS, nothingDeletedText } from '../deletion.ts'
import { givenPassword, typedPassword } from '../password.ts'
import { type Row, record, table } from '../verb.ts'
import { printOutput } from './command-output.ts'
import { readContexts, unknownContext, writeContexts } from './contexts.ts'
import type { CliEnvironment, Login } from './environment.ts'
import { readLogins, writeLogin } from './saved-logins.ts'
import { askSecret, show } from './screen.ts'
import { suggestSubcommands } from './suggestions.ts'

interface LoginFlags {
  readonly user?: string
  readonly passwordFile?: string
  readonly tls?: string
}

/** Registers the `ternmq context` commands, which manage saved clusters. */
export function addContexts(program: Command, environment: CliEnvironment): void {
  const command = suggestSubcommands(program.command('context'))
  command.description('save clusters by name with their user and TLS, and choose the default one')
  command
    .command('list')
    .description('list all contexts')
    .option('--json', 'print JSON')
    .option('--names', 'print only the names, one per line')
    .action(async ({ json, names }: { json?: boolean; names?: boolean }) => {
      const { namesrvByName } = await readContexts(environment)
      if (names)
        return show(environment, [...namesrvByName.keys()].map((name) => `${terminalText(name)}\n`).join(''))
      printOutput(table(await contextRows(environment), ['name', 'namesrv', 'current', 'user', 'tls']), {
        isJson: json === true,
        environment,
        empty: 'No contexts are saved. Add one with ternmq context create.',
      })
    })
  command
    .command('show <name>')
    .description('show the address, user and TLS of a context')
    .option('--json', 'print JSON')
    .action(async (name: string, { json }: { json?: boolean }) => {
      const row = (await contextRows(environment)).find((each) => each.name === name)
      if (!row) throw unknownContext(name, (await readContexts(environment)).namesrvByName)
      printOutput(record(row), { isJson: json === true, environment })
    })
  addCreateCommand(command.command('create'), environment)
  addDeleteCommand(command.command('delete'), environment)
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
  addCreateCommand(command.command('add').summary('same as create'), environment)
  addDeleteCommand(command.command('remove').summary('same as delete'), environment)
}

/** The contexts without their passwords. */
async function contextRows(environment: CliEnvironment): Promise<Row[]> {
  const [{ current, namesrvByName }, logins] = [
    await readContexts(environment),
    await readLogins(environment),
  ]
  return [...namesrvByName].map(([name, namesrv]) => {
    const { tls, user } = logins.get(name) ?? {}
    return { name, namesrv, current: name === current, user, tls }
  })
}

function addCreateCommand(command: Command, environment: CliEnvironment): void {
  command
    .arguments('<name> <namesrv>')
    .description('add or change a context. While its address stays, so do the options that you omit')
    .option('--user <name>', "log in as this user, and ask for its password. '' removes the user")
    .option('--password-file <file>', 'read the password from this file, or with - from standard input')
    .option('--tls <file>', 'use TLS, and trust the CA certificates in this file. Also true or false')
    .action(async (name: string, namesrv: string, flags: LoginFlags) => {
      if (addressesOf(namesrv).length === 0)
        throw new MqError('invalidParameter', 'The address is empty: use host:port, such as localhost:9876.')
      const { current = name, namesrvByName } = await readContexts(environment)
      const before = namesrvByName.get(name)
      const saved = before === undefined ? undefined : (await readLogins(environment)).get(name)
      const login = await changedLogin(saved?.namesrv === namesrv ? saved : {}, flags, environment)
      await writeLogin(environment, name, { namesrv, ...login })
      await writeContexts(environment, {
        current,
        namesrvByName: new Map([...namesrvByName, [name, namesrv]]),
      })
      const role = current === name ? ', and the default for commands' : ''
      const replaced = (before ?? namesrv) === namesrv ? '' : ` Until now it was ${before}.`
      show(environment, `Context ${name} is ${namesrv}${role}.${replaced}${loginText(login, saved)}\n`)
    })
}

function loginText({ tls, user }: Login, before: Login | undefined): string {
  if (!user && !tls && !before) return ''
  return ` It has ${user ? `the user ${user}` : 'no user'} and ${tls ? '' : 'no '}TLS.`
}

/** @throws MqError invalidParameter */
async function changedLogin(saved: Login, flags: LoginFlags, environment: CliEnvironment): Promise<Login> {
  const { passwordFile } = flags
  const tls = flags.tls === undefined ? saved.tls : tlsOf(flags.tls, environment)
  const user = flags.user ?? saved.user
  if (!user && passwordFile !== undefined)
    throw new MqError('invalidParameter', '--password-file needs --user.')
  if (!user) return { tls }
  if (flags.user === undefined && passwordFile === undefined) return { user, password: saved.password, tls }
  const inputs = {
    readParts: environment.readParts,
    askSecret: (text: string) => askSecret(environment, text),
  }
  const password =
    (await givenPassword(inputs, { password: undefined, passwordFile })) ?? (await typedPassword(inputs))
  if (password !== undefined) return { user, password, tls }
  throw new MqError('invalidParameter', 'Without a terminal, give the password with --password-file.')
}

/** @throws MqError invalidParameter */
function tlsOf(path: string, environment: CliEnvironment): string | undefined {
  const isOn = booleanOf(path)
  if (isOn !== undefined) return isOn ? 'true' : undefined
  const rule = `--tls must be true, false or a PEM file with CA certificates, got "${path}"`
  let text: string
  try {
    text = decodeUserText({ path, content: environment.readFile(path), kind: 'invalidParameter' })
  } catch (cause) {
    throw new MqError('invalidParameter', `${rule} (${messageOf(cause)})`, { cause })
  }
  if (text.includes('CERTIFICATE-----')) return resolve(path)
  throw new MqError('invalidParameter', `${rule} (it has no certificate)`)
}

function addDeleteCommand(command: Command, environment: CliEnvironment): void {
  command
    .argument('<name>')
    .description('remove a context with its user and password')
    .option('--if-exists', IF_EXISTS.about)
    .action(async (name: string, { ifExists }: { readonly ifExists?: boolean }) => {
      const { current, namesrvByName } = await readContexts(environment)
      if (!namesrvByName.has(name)) {
        const missing = unknownContext(name, namesrvByName, '')
        if (!ifExists) throw missing
        return show(environment, `${nothingDeletedText(missing.message)}\n`)
      }
      await writeLogin(environment, name)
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
