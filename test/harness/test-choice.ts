// Chooses the tests of a change for `npm run check`, by the names of folders and files. Imports would not do: most
// files are imported by half of all tests.

/** The tests for one reason. */
export interface Choice {
  /** What has changed, and what is tested for it. */
  readonly reason: string
  /** Source paths of test files. */
  readonly files: readonly string[]
  /** Whether their sweeps run too. */
  readonly hasSweeps?: boolean
  /** Names that select a simulation, if one has such a name. */
  readonly names?: readonly string[]
}

/** One end-to-end file of each protocol, by its name. */
export const PROTOCOL_TESTS = [
  'send-and-consume',
  'grpc-port',
  'kafka-records',
  'amqp-topics',
  'mqtt-topics',
  'jms-ports',
]

/** The simulations of a module besides the one with its name. */
const MODULE_SIMULATIONS: Readonly<Record<string, readonly string[]>> = {
  rocketmq: ['cluster', 'grpc'],
  amqp: ['queues', 'jms'],
  bridge: ['spread'],
}

/**
 * A test belongs to one of these layers if its path has the name of the layer, or one of the further names, as whole
 * words. All modules use the layers without an entry.
 */
export const FURTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  admin: ['verb', 'verbs', 'cli'],
  alerts: [],
  backup: ['restore'],
  dashboard: ['api', 'browser'],
  mcp: [],
  monitoring: ['metrics'],
  nestjs: [],
  security: ['auth', 'tls'],
  testing: [],
  tiering: ['tier', 'tiered'],
}

/** Tests that read sources and documents as text. */
export const TEXT_TESTS = ['docs', 'manual', 'reliability-page', 'architecture']

/** Besides the layers below the modules, all tests depend on these. */
const SHARED =
  /^(engine\/|package(-lock)?\.json$|tsconfig|scripts\/(build|bundle|code-cache|test)|test\/(harness|fixtures)(\/|$))/

/**
 * @param paths changed, added or deleted files, or folders, relative to the root
 * @param tests source paths of all test files
 * @returns one choice for each reason
 */
export function chooseTests(paths: readonly string[], tests: readonly string[]): Choice[] {
  const choices = paths.map((path) => choiceFor(path, tests))
  if (paths.length > 0)
    choices.push({ reason: 'any change: documents and layers', files: named(tests, TEXT_TESTS) })
  return [...new Map(choices.map((choice) => [choice.reason, choice])).values()]
}

/** Returns the tests whose path has one of the names between `/`, `-` or `.`. */
export function named(tests: readonly string[], names: readonly string[]): string[] {
  const words = (text: string): string => `/${text.replace(/[-.]/g, '/')}/`
  return tests.filter((test) => names.some((name) => words(test).includes(words(name))))
}

function choiceFor(path: string, tests: readonly string[]): Choice {
  if (tests.includes(path))
    return { reason: `${path}: itself, with its sweeps`, files: [path], hasSweeps: true }
  if (path.endsWith('.test.ts')) return { reason: `${path}: deleted`, files: [] }
  if (/\.md$|^docs(\/|$)/.test(path)) return { reason: 'documents', files: named(tests, TEXT_TESTS) }
  const module = /^src\/modules\/(?!(?:contract|test-kit)(?:\/|$))([^/]+)/.exec(path)?.[1]
  if (module) return ofModule(module, tests)
  const layer = /^(?:src\/)?([^/]+)/.exec(path)?.[1] ?? ''
  if (Object.hasOwn(FURTHER_NAMES, layer)) return ofFolder(`src/${layer}`, tests)
  if (/^src(\/|$)/.test(path) || SHARED.test(path)) {
    const files = tests.filter((test) => /^(src|test\/harness)\//.test(test))
    return {
      reason: 'code that all protocols use: all unit tests, and one end-to-end file per protocol',
      files: [...files, ...named(tests.filter(isEndToEnd), PROTOCOL_TESTS)],
    }
  }
  return ofNearestFolder(path, tests)
}

function ofModule(name: string, tests: readonly string[]): Choice {
  const folders = [`src/modules/${name}/`, `test/e2e/${name}/`]
  return {
    reason: `module ${name}: the tests in ${folders.join(' and ')}`,
    files: tests.filter((test) => folders.some((folder) => test.startsWith(folder))),
    names: [name, ...(MODULE_SIMULATIONS[name] ?? [])],
  }
}

function ofFolder(folder: string, tests: readonly string[]): Choice {
  const name = folder.slice(folder.lastIndexOf('/') + 1)
  const names = [name, ...(FURTHER_NAMES[name] ?? [])]
  // in src/, a word such as `retry` also names tests of other layers
  const isNear = (test: string): boolean => /^(?!src\/)|^src\/(modules|testing)\//.test(test)
  const own = tests.filter((test) => test.startsWith(`${folder}/`))
  return {
    reason: `${folder}: its tests, and those named ${names.join(', ')}`,
    files: [...new Set([...own, ...named(tests.filter(isNear), names)])],
    names,
  }
}

/** For the helpers of tests, benchmarks and examples. */
function ofNearestFolder(path: string, tests: readonly string[]): Choice {
  const parts = path.split('/')
  for (let count = parts.length; count > 0; count--) {
    const folder = parts.slice(0, count).join('/')
    // a suite of official clients has no test files, and all of test/ would be too many
    const files = tests.filter((test) => test.startsWith(`${folder}/`))
    if (files.length === 0 || (folder === 'test' && parts.length > 1)) continue
    const names = parts[1] === 'simulation' ? parts.slice(2, 3) : []
    return {
      reason: `${names.length > 0 ? parts.slice(0, 3).join('/') : folder}: the tests in ${folder}`,
      files,
      names,
    }
  }
  return { reason: `${parts.slice(0, 2).join('/')}: no test files, see .ci/run`, files: [] }
}

function isEndToEnd(test: string): boolean {
  return test.startsWith('test/e2e/')
}
