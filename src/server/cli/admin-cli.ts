import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Command } from 'commander'
import { addAdminCommands, addCalledVerbs } from '../../admin/cli/commands.ts'
import type { CliEnvironment, Login } from '../../admin/cli/environment.ts'
import { declaredWord } from '../../admin/cli/standard-verbs.ts'
import { terminalWidth } from '../../admin/output/terminal.ts'
import { reachWith } from '../../admin/reach.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { readUserFile } from '../../base/host/real/user-file.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { decodeUserText } from '../../base/written/text.ts'
import { booleanOf } from '../../base/written/values.ts'
import type { ConnectOptions } from '../../client/index.ts'
import { allVerbs, loadModuleTools, nouns, shortcuts, verbsOf } from '../commands.ts'
import { clientVariables } from '../config/client-variables.ts'
import { homeDir } from '../config/home-dir.ts'
import { DIALECTS } from '../dialects.ts'
import { schemaLoaderOf } from '../schemas.ts'
import { addBackupCommands } from './backup-commands.ts'
import { addDashboardCommand } from './dashboard-command.ts'
import { addDemoCommand } from './demo-command.ts'
import { addMcpCommand } from './mcp-command.ts'
import { readPrivateFile, writePrivateFile } from './private-file.ts'
import { ask, askSecret, listenForQuit, readParts } from './standard-input.ts'
import { addTierCommands } from './tier-commands.ts'

/** Under npx or timeout, one Ctrl+C arrives twice. Only a signal after this delay ends the command at once. */
const DUPLICATE_SIGINT_MS = 500

/**
 * Adds the admin commands, which use this process's terminal, files and environment.
 * @param word the typed command word, such as `topic`, whose subcommands are loaded
 * @param isAlone leaves out all other commands
 */
export async function addAdminCli(
  program: Command,
  word: string | undefined,
  isAlone: boolean,
): Promise<void> {
  const verbs = word === 'completion' ? await allVerbs() : await verbsOf(declaredWord(word))
  const add = isAlone ? addCalledVerbs : addAdminCommands
  const environment = processEnvironment()
  add(program, environment, verbs, (exitCode) => {
    process.exitCode = exitCode
  })
  if (isAlone) return
  for (const addCommand of [addDashboardCommand, addMcpCommand])
    addCommand(program, environment, (login) => securityOf(process.env, undefined, login))
  addDemoCommand(program, environment)
  addBackupCommands(program, environment)
  addTierCommands(program, environment)
}

function processEnvironment(): CliEnvironment {
  // Turn the client's log off, because commands print their errors themselves.
  const host = realHost(SILENT_LOG)
  const { clock, disk } = host
  const { XDG_CONFIG_HOME } = process.env
  const interrupt = new AbortController()
  const onInterrupt = (): void => {
    interrupt.abort()
    setTimeout(() => process.off('SIGINT', onInterrupt), DUPLICATE_SIGINT_MS).unref()
  }
  process.on('SIGINT', onInterrupt)
  return {
    variables: process.env,
    dialects: DIALECTS,
    modules: loadModuleTools,
    commands: { nouns, shortcuts, all: allVerbs },
    configDir: `${XDG_CONFIG_HOME || `${homeDir()}/.config`}/ternmq`,
    clock,
    log: SILENT_LOG,
    isTerminal: process.stdout.isTTY === true,
    isErrorTerminal: process.stderr.isTTY === true,
    width: terminalWidth(process.stdout, process.stderr),
    signal: interrupt.signal,
    write: (text) => process.stdout.write(text),
    writeError: (text) => process.stderr.write(text),
    whenRead: async () => {
      if (process.stdout.writableNeedDrain) await new Promise((resolve) => process.stdout.write('', resolve))
    },
    ask,
    askSecret,
    listenForQuit: () => listenForQuit(() => interrupt.abort()),
    reach: reachWith(host, interrupt.signal),
    machine: async () => (await import('./this-machine.ts')).thisMachine(host, interrupt.signal),
    rabbitmq: async () =>
      (await import('./rabbitmq-clients.ts')).rabbitmqClients(host, interrupt.signal, (side) =>
        securityOf(process.env, side === 'source' ? side : undefined),
      ),
    schemas: schemaLoaderOf(process.env.TERNMQ_SCHEMAS_FILE, clock),
    readParts: (path) => readParts(path, interrupt.signal),
    readFile: (path) => readUserFile(path),
    readFileIfThere: (path, access) => {
      try {
        return access ? readPrivateFile(path) : readUserFile(path)
      } catch (error) {
        if (errnoOf(error) === 'ENOENT') return undefined
        throw error
      }
    },
    writeFile: (path, content, access) => {
      // Refuse a folder here, because the atomic replace would rename it.
      if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
        throw Object.assign(new Error(`${path} is a folder`), { code: 'EISDIR' })
      disk.mkdirSync(dirname(path))
      if (access) writePrivateFile(path, content)
      else replaceFileSync(disk, path, Buffer.from(content))
    },
    storeTool: async () => (await import('./server-parts.ts')).storeTool(host),
    connect: async (namesrv, origin, side, login, other) => {
      const { connectAs } = await import('../../client/connect.ts')
      const instanceName = `ternmq-cli-${process.pid}`
      const { tls, ...own } = securityOf(process.env, side, login)
      return connectAs(origin, {
        namesrv,
        instanceName,
        log: SILENT_LOG,
        ...(tls && { tls }),
        ...(other ?? own),
      })
    },
  }
}

/**
 * Reads credentials and TLS options from the environment, or else from `login`. Secrets have no flags, as other users
 * could see those.
 */
function securityOf(
  variables: NodeJS.ProcessEnv,
  side?: 'source',
  login?: Login,
): Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'securityToken' | 'tls'> {
  const { sourceAccessKey, sourceSecretKey, sourceTls } = clientVariables
  const names = side
    ? { accessKey: sourceAccessKey, secretKey: sourceSecretKey, tls: sourceTls }
    : clientVariables
  const accessKey = variables[names.accessKey]
  const secretKey = variables[names.secretKey]
  const tls = variables[names.tls] || login?.tls
  const securityToken = side ? undefined : variables[clientVariables.token]?.trim()
  if (securityToken && accessKey)
    throw new MqError('invalidParameter', `Set only one of ${clientVariables.token} and ${names.accessKey}.`)
  if (Boolean(accessKey) !== Boolean(secretKey))
    throw new MqError(
      'invalidParameter',
      `Set both ${names.accessKey} and ${names.secretKey}; only one is set.`,
    )
  return {
    ...(!securityToken &&
      login?.user &&
      login.password && { accessKey: login.user, secretKey: login.password }),
    ...(accessKey && { accessKey }),
    ...(secretKey && { secretKey }),
    ...(securityToken && { securityToken }),
    ...(tls && {
      tls: booleanOf(tls) ?? {
        ca: readCaFile(tls, variables[names.tls] ? names.tls : '--tls of the context'),
      },
    }),
  }
}

function readCaFile(path: string, variable: string): string {
  try {
    return decodeUserText({ path, content: readUserFile(path), kind: 'invalidParameter' })
  } catch (cause) {
    throw new MqError(
      'invalidParameter',
      `${variable} must be true, or the path of a file with CA certificates, got "${path}" (${messageOf(cause)})`,
      { cause },
    )
  }
}
