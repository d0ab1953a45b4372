// Writes a settings file with random secrets: the password of the user root, the user of the brokers themselves,
// and the key of a Raft group. All brokers of a cluster need the same ones. A file that exists stays as it is.
import { randomBytes } from 'node:crypto'
import { existsSync, renameSync, writeFileSync } from 'node:fs'

const [file, ...more] = process.argv.slice(2)
if (!file || file.startsWith('-') || more.length > 0) {
  process.stderr.write('Usage: node new-secrets.mjs FILE\n')
  process.exitCode = 2
} else if (existsSync(file)) process.stdout.write(`${file} exists, and stays as it is\n`)
else create(file)

function create(path) {
  const secret = () => randomBytes(24).toString('hex')
  const lines = [
    `initAuthenticationUser=${JSON.stringify({ username: 'root', password: secret() })}`,
    `innerClientAuthenticationCredentials=${JSON.stringify({ accessKey: 'inner', secretKey: secret() })}`,
    `haSecret=${secret()}`,
  ]
  // the next run would keep a file that is incomplete
  const draft = `${path}.${randomBytes(4).toString('hex')}`
  try {
    writeFileSync(draft, `${lines.join('\n')}\n`, { flag: 'wx', mode: 0o600, flush: true })
    renameSync(draft, path)
    process.stdout.write(`${path} has new secrets\n`)
  } catch (error) {
    process.stderr.write(`Could not write ${path}: ${error.code}. Check its folder and its disk\n`)
    process.exitCode = 1
  }
}
