// Finds the names of all checks in the sources of the test programs, so that a wrong name is
// reported before any program is built or started.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { interopDir } from './places.mjs'
import { parseTranscript } from './transcript.mjs'

export const JAVA_CHECK = /\b(?:together|alone|acrossRestart|acrossKill)\(\s*"([\w-]+)"/g

/** Classes with the checks of the Java programs, as in Main.java. `all` has the other ones. */
const javaClasses = {
  acl: /(Acl|Policy)Checks/,
  plain: /PlainChecks/,
  strict: /StrictChecks/,
  static: /StaticChecks/,
  gateways: /GatewayChecks/,
  balancer: /BalancerChecks/,
  backup: /BackupChecks/,
  features: /(Transaction|Retry|Delay|Timer|Filter|Request|Query|Live|Broker|BatchQueue)Checks/,
}

/** Checks of a Java program with this client: `client4` or `client5`. */
export function javaNames(module, program = 'all') {
  const files = [...filesIn('java/shared', 'Checks.java'), ...filesIn(`java/${module}`, 'Checks.java')]
  const isOfProgram = (file) =>
    program === 'all'
      ? !Object.values(javaClasses).some((classes) => classes.test(file))
      : javaClasses[program].test(file)
  const names = namesIn(files.filter(isOfProgram), JAVA_CHECK)
  return program === 'acl' ? [...signedNames(), ...names] : names
}

/** Checks of the gRPC client for Java. @param families `Send` for GrpcSendChecks.java, and so on */
export function grpcJavaNames(...families) {
  const files = families.map((family) => `java/grpc/src/main/java/interop/Grpc${family}Checks.java`)
  return namesIn(files, JAVA_CHECK)
}

/** Checks of `all` that also run with signed requests. */
function signedNames() {
  const source = readFileSync(join(interopDir, 'java/shared/interop/AclChecks.java'), 'utf8')
  const [, list = ''] = /SIGNED =\s*Set\.of\(([^)]*)\)/.exec(source) ?? []
  return [...list.matchAll(/"([\w-]+)"/g)].map(([, name]) => name)
}

/** @param program `features` or `all`, as in main.go */
export function goNames(program) {
  const files = filesIn('go', '.go').filter(
    (file) => file.endsWith('features.go') === (program === 'features'),
  )
  return namesIn(files, /^\t\{"([\w-]+)", (?:together|alone|restart|kill),/gm)
}

/** Checks of a program in Node.js and of the local modules that it imports. */
export function nodeNames(program) {
  const source = readFileSync(join(interopDir, program), 'utf8')
  const imported = [...source.matchAll(/ from '\.\/((?:sdk|cli)-[\w-]+\.mjs)'/g)].map(([, file]) =>
    join('node', file),
  )
  return namesIn([program, ...imported], /^ {2}async '?([\w-]+)'?\((?:\{.*\})?\) \{$/gm)
}

export function pythonNames() {
  return namesIn(['python/cpp.py'], /^def (\w+)\(producer\):/gm)
}

/** The sub-commands in the transcripts of a folder. */
export function mqadminNames(folder) {
  return [...new Set(mqadminSteps(folder).map(({ words }) => words[0]))]
}

/** The steps with a sub-command in the transcripts of a folder. */
export function mqadminSteps(folder) {
  const texts = readdirSync(join(interopDir, folder)).filter((name) => name.endsWith('.txt'))
  const steps = texts.flatMap((name) => parseTranscript(readFileSync(join(interopDir, folder, name), 'utf8')))
  return steps.filter(({ words }) => words)
}

/** @param files absolute, or in the folder of the interop suite */
export function namesIn(files, pattern) {
  const texts = files.map((file) => readFileSync(resolve(interopDir, file), 'utf8'))
  return [...new Set(texts.flatMap((text) => [...text.matchAll(pattern)].map(([, name]) => name)))]
}

function filesIn(dir, ending) {
  return readdirSync(join(interopDir, dir), { recursive: true })
    .filter((name) => name.endsWith(ending) && !/(^|\/)(node_modules|target)\//.test(name))
    .map((name) => join(dir, name))
}
