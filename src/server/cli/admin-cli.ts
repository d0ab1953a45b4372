import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Command } from 'commander'
import { addAdminCommands, addCalledVerbs } from '../../admin/cli/commands.ts'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import { terminalWidth } from '../../admin/output/terminal.ts'
import { reachWith } from '../../admin/reach.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { readWrittenFile } from '../../base/host/real/written-file.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { writtenText } from '../../base/written/text.ts'
import { booleanOf } from '../../base/written/values.ts'
import type { ConnectOptions } from '../../client/index.ts'
import { allVerbs, loadModuleTools, nouns, shortcuts, verbsOf } from '../commands.ts'
import { clientVariables } from '../config/client-variables.ts'
import { homeDir } from '../config/home-dir.ts'
import { DIALECTS } from '../dialects.ts'
import { schemasOf } from '../schemas.ts'
import { addBackupCommands } from './backup-commands.ts'
import { addDashboardCommand } from './dashboard-command.ts'
import { addMcpCommand } from './mcp-command.ts'
import { ask, askSecret, listenForQuit, readParts } from './standard-input.ts'
import { addTierCommands } from './tier-commands.ts'

/** Behind npx or timeout, one Ctrl+C arrives twice. Only a later one ends the command at once. */
const ECHO_MS = 500

/**
 * Adds the commands of operators, with this process as their environment.
 * @param word the noun or shortcut that is called: its verbs are loaded
 * @param isAlone leaves out all other commands
 */
export async function addAdminCli(
  program: Command,
  word: string | undefined,
  isAlone: boolean,
): Promise<void> {
  const verbs = word === 'completion' ? await allVerbs() : await verbsOf(word)
  const add = isAlone ? addCalledVerbs : addAdminCommands
  const environment = processEnvironment()
  add(program, environment, verbs, (exitCode) => {
    process.exitCode = exitCode
  })
  if (isAlone) return
  for (const addCommand of [addDashboardCommand, addMcpCommand])
    addCommand(program, environment, () => securityOf(process.env))
  addBackupCommands(program, environment)
  addTierCommands(program, environment)
}

function processEnvironment(): CliEnvironment {
  // commands print errors themselves, so the log of the client is off
  const host = realHost(SILENT_LOG)
  const { clock, disk } = host
  const { XDG_CONFIG_HOME } = process.env
  const interrupt = new AbortController()
  const onInterrupt = (): void => {
    interrupt.abort()
    setTimeout(() => process.off('SIGINT', onInterrupt), ECHO_MS).unref()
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
    schemas: schemasOf(process.env.TERNMQ_SCHEMAS_FILE, clock),
    readParts: (path) => readParts(path, interrupt.signal),
    readFile: (path) => readWrittenFile(path),
    readFileIfThere: (path) => {
      try {
        return readWrittenFile(path)
      } catch (error) {
        if (errnoOf(error) === 'ENOENT') return undefined
        throw error
      }
    },
    writeFile: (path, content) => {
      // replacing it would rename the folder
      if (statSync(path, { throwIfNoEntry: false })?.isDirectory())
        throw Object.assign(new Error(`${path} is a folder`), { code: 'EISDIR' })
      disk.mkdirSync(dirname(path))
      replaceFileSync(disk, path, Buffer.from(content))
    },
    storeTool: async () => (await import('./server-parts.ts')).storeTool(host),
    connect: async (namesrv, origin, side) => {
      const { connectAs } = await import('../../client/connect.ts')
      const instanceName = `ternmq-cli-${process.pid}`
      return connectAs(origin, { namesrv, instanceName, log: SILENT_LOG, ...securityOf(process.env, side) })
    },
  }
}

/**
 * Credentials from the environment. Other users can see the flags of a process, so there are none
 * for secrets.
 */
function securityOf(
  variables: NodeJS.ProcessEnv,
  side?: 'source',
): Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'tls'> {
  const { sourceAccessKey, sourceSecretKey, sourceTls } = clientVariables
  const names = side
    ? { accessKey: sourceAccessKey, secretKey: sourceSecretKey, tls: sourceTls }
    : clientVariables
  const accessKey = variables[names.accessKey]
  const secretKey = variables[names.secretKey]
  const tls = variables[names.tls]
  if (Boolean(accessKey) !== Boolean(secretKey))
    throw new MqError(
      'invalidParameter',
      `Set both ${names.accessKey} and ${names.secretKey}; only one is set.`,
    )
  return {
    ...(accessKey && { accessKey }),
    ...(secretKey && { secretKey }),
    ...(tls && { tls: booleanOf(tls) ?? { ca: authoritiesIn(tls, names.tls) } }),
  }
}

function authoritiesIn(path: string, variable: string): string {
  try {
    return writtenText({ path, content: readWrittenFile(path), kind: 'invalidParameter' })
  } catch (cause) {
    throw new MqError(
      'invalidParameter',
      `${variable} must be true, or the path of a file with CA certificates, got "${path}" (${messageOf(cause)})`,
      { cause },
    )
  }
}
