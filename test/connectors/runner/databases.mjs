// Starts databases in a folder of the run, on their usual ports. Each start returns a function that runs SQL.
import { chown, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runToEnd } from '../../interop/runner/processes.mjs'
import { isRoot } from './isolation.mjs'
import { Service } from './service.mjs'
import { pathOf } from './tools.mjs'

const STEP_MS_MAX = 180_000
const NOBODY = 65_534

export const postgresNeeds = ['initdb', 'postgres', 'psql']
export const mariadbNeeds = ['mariadb-install-db', 'mariadbd', 'mariadb']

export async function startPostgres(dir) {
  const data = await dataDirIn(dir, 'postgres')
  const init = ['-D', data, '-U', 'postgres', '--auth=trust', '--encoding=UTF8', '--locale=C', '--no-sync']
  await finish(dir, unprivileged('initdb', init, data))
  const settings = [
    'wal_level=logical',
    'listen_addresses=127.0.0.1',
    'unix_socket_directories=',
    'fsync=off',
  ]
  await new Service({
    ...unprivileged('postgres', ['-D', data, ...settings.flatMap((each) => ['-c', each])], data),
    dir,
    ready: /ready to accept connections/,
  }).start()
  const address = 'postgresql://postgres@127.0.0.1:5432/postgres?client_encoding=UTF8'
  return executor(dir, 'psql', (file) => ['-X', '-q', '-v', 'ON_ERROR_STOP=1', '-f', file, address])
}

export async function startMariadb(dir) {
  const data = await dataDirIn(dir, 'mariadb')
  const common = ['--no-defaults', `--datadir=${data}`, '--innodb-log-file-size=8M']
  const init = [...common, '--auth-root-authentication-method=normal', '--skip-test-db']
  await finish(dir, unprivileged('mariadb-install-db', init, data))
  const settings = [
    ...['--log-bin=binlog', '--binlog-format=ROW', '--server-id=1', '--character-set-server=utf8mb4'],
    ...['--bind-address=127.0.0.1', '--socket=socket', '--innodb-flush-log-at-trx-commit=2'],
  ]
  await new Service({
    ...unprivileged('mariadbd', [...common, ...settings], data),
    dir,
    ready: /ready for connections/,
  }).start()
  const client = ['--no-defaults', '-h127.0.0.1', '-P3306', '-uroot', '--default-character-set=utf8mb4']
  return executor(dir, 'mariadb', (file) => [...client, '--abort-source-on-error', '-e', `source ${file}`])
}

async function dataDirIn(dir, name) {
  const data = join(dir, `${name}-data`)
  await mkdir(data, { mode: 0o700 })
  if (isRoot) await chown(data, NOBODY, NOBODY)
  return data
}

/** Both databases refuse to run as root. */
function unprivileged(tool, args, cwd) {
  const user = isRoot ? [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'] : []
  return { name: tool, command: pathOf('setpriv'), args: [...user, pathOf(tool), ...args], cwd }
}

function executor(dir, tool, argsOf) {
  const file = join(dir, 'statements.sql')
  return async (sql) => {
    await writeFile(file, `${sql}\n`)
    await finish(dir, { name: tool, command: pathOf(tool), args: argsOf(file) })
  }
}

function finish(dir, program) {
  return runToEnd({ ...program, logFile: join(dir, `${program.name}.log`), limitMs: STEP_MS_MAX })
}
