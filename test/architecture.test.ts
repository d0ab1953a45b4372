import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, normalize, relative } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Module } from '#ternmq/modules/contract/module.ts'
import { modules } from '#ternmq/server/modules.ts'

/** What every module may import. */
const belowModules =
  'base protocol transport store auth broker access cluster client admin dashboard alerts monitoring modules/contract'

/** The layers, lowest first, with the layers that each may import. docs/internals/architecture.md has the same table. */
const lowerLayers = {
  base: '',
  protocol: 'base',
  transport: 'base',
  store: 'base protocol',
  auth: 'base protocol',
  nameserver: 'base protocol auth',
  remoting: 'base protocol transport',
  replication: 'base protocol transport remoting store',
  broker: 'base protocol store',
  access: 'base protocol transport auth broker',
  cluster: 'base protocol transport store auth remoting replication broker access',
  client: 'base protocol transport remoting',
  admin: 'base protocol auth client',
  dashboard: 'base protocol auth client admin',
  mcp: 'base protocol client admin dashboard',
  nestjs: 'base client',
  security: 'base protocol auth broker admin',
  backup: 'base protocol store auth replication broker admin',
  tiering: 'base protocol store replication broker backup',
  alerts: 'base protocol broker admin',
  monitoring: 'base protocol transport store broker',
  'modules/contract': 'base protocol transport auth broker access cluster',
  'modules/rocketmq': `${belowModules} remoting nameserver security`,
  'modules/kafka': belowModules,
  'modules/amqp': belowModules,
  'modules/mqtt': `${belowModules} modules/amqp`,
  'modules/bridge': `${belowModules} modules/amqp modules/mqtt`,
}

const layers: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries({
    ...lowerLayers,
    server: Object.keys(lowerLayers)
      .filter((layer) => layer !== 'nestjs')
      .join(' '),
    testing: 'base protocol client server',
  }).map(([layer, allowed]) => [layer, allowed.split(' ').filter(Boolean)]),
)

/** The folders of the core. Each imports only earlier ones. */
const coreFolders = ['tables', 'topics', 'retention', 'send', 'queues', 'admin']

const README_WORDS_MAX = 650

/** The only layers that import packages at run time. That keeps the client library and the core small. */
const withPackages = ['server', 'admin', 'mcp', 'nestjs', 'security', 'monitoring', 'testing']

/** Modules of Node.js that all layers may import, as they depend only on their input. */
const pureModules = new Set([
  'node:zlib',
  'node:crypto',
  'node:buffer',
  'node:diagnostics_channel',
  'node:util',
  'node:path',
  'node:assert/strict',
  'node:test',
])

/** Access to time, random numbers and the process, which only `base/host/` and `server` may use. */
const impureNames =
  /(?<![.\w#'])(Date\.now|new Date|performance\.now|setTimeout|setInterval|setImmediate|queueMicrotask|Math\.random|process\.(?!memoryUsage))\b/

/** What a `QueueView` decides for its readers, and the code that may bypass it. */
const belowViews = [
  {
    names: /\blocalStart\b/,
    allowed: [
      /^src\/(store|broker\/(retention|topics\/(view|producers)))\//,
      // internal queues, which never leave the local log
      /^src\/(broker\/send\/timer|modules\/rocketmq\/model\/(delay|transaction))\//,
      /\/(revive-log|state-log|pending-delays|parked-count)\.ts$/,
      // raw queue entries
      /\/consume-queue-query\.ts$/,
    ],
  },
  {
    names: /\.(stableEnd|afterSkipped|withoutSkipped|visibilityOf)\(/,
    allowed: [/^src\/broker\/topics\/(view|producers)\//],
  },
]

const root = findRoot(dirname(fileURLToPath(import.meta.url)))

interface Source {
  /** Path from the root of the repository, with slashes. */
  readonly path: string
  readonly layer: string
  readonly text: string
  /** Paths of the imported files of this project, and names of imported modules and packages. */
  readonly local: readonly string[]
  readonly modules: readonly string[]
}

const sources = filesBelow('src').map(readSource)
const products = sources.filter(({ path }) => isProduct(path))

/** `0.7.0` anywhere but in an IP address, and `0.7` after a word that makes it a version of TernMQ. */
const VERSION =
  /(?<![\w.])0\.\d+\.\d+(?!\.?\d)|(?<=\b(?:TernMQ|ternmq`?|[Rr]eleases?|back\sto)(?: [a-z]+)?(?:\s(?:before|from|since|up to))?\s)0\.\d+(?!\.?\d)/g

/** Other software whose version begins with 0, by the text before that version. */
const OTHER_VERSIONS =
  /(`librocketmq` 1\.2\) \| |OpenTelemetry Collector |text format |text\/plain; version=)[\d.]+/g

describe('the source code', () => {
  it('has the layers of the table, each with references to the layers that it may import', () => {
    const found = new Set(products.map(({ layer }) => layer))
    assert.deepEqual([...found].sort(), Object.keys(layers).sort())
    for (const [layer, allowed] of Object.entries(layers)) {
      const config = JSON.parse(readFileSync(join(root, 'src', layer, 'tsconfig.json'), 'utf8'))
      const references = config.references.map(({ path }: { path: string }) => normalize(join(layer, path)))
      assert.deepEqual(references.sort(), [...allowed].sort(), `references of src/${layer}/tsconfig.json`)
    }
  })

  it('imports only lower layers that are in the table', () => {
    const wrong = products.flatMap(({ path, layer, local }) =>
      local
        .map(layerOf)
        .filter((target) => target !== layer && !(layers[layer] ?? []).includes(target))
        .map((target) => `${path} imports from ${target}`),
    )
    assert.deepEqual(wrong, [])
  })

  it('has six folders in the core, of which each imports only earlier ones', () => {
    const folderOf = (path: string) => /^src\/broker\/([\w-]+)\//.exec(path)?.[1]
    assert.deepEqual(new Set(products.flatMap(({ path }) => folderOf(path) ?? [])), new Set(coreFolders))
    const rankOf = (path: string) => coreFolders.indexOf(folderOf(path) ?? '')
    assert.deepEqual(
      wrongImports((path, target) => rankOf(path) >= 0 && rankOf(target) > rankOf(path)),
      [],
    )
  })

  it('uses another module only through its model, or from admin/ through its admin/', () => {
    const used = (name: string) => (modules.find((each) => each.name === name) as Module).uses ?? []
    const isWrong = (path: string, target: string): boolean => {
      const [own, other] = [placeOf(path), placeOf(target)]
      if (!own || !other || own.module === other.module) return false
      if (!used(own.module).some(({ name }) => name === other.module)) return true
      return other.part !== 'model' && !(other.part === own.part && ['admin', 'module.ts'].includes(own.part))
    }
    assert.deepEqual(wrongImports(isWrong), [])
  })

  it('keeps the model of a module free of its wire formats and of the tools', () => {
    const isWrong = (path: string, target: string): boolean =>
      placeOf(path)?.part === 'model' &&
      (placeOf(target)
        ? placeOf(target)?.part !== 'model'
        : /^src\/(admin|dashboard|alerts|monitoring)\//.test(target))
    assert.deepEqual(wrongImports(isWrong), [])
  })

  it("keeps the store and RocketMQ's frames out of the other wire formats", () => {
    const isForeign = (target: string): boolean => /^src\/(store|protocol\/(frame|body))\//.test(target)
    const isWireFormat = (path: string) =>
      /^src\/modules\/(rocketmq\/grpc|(kafka|mqtt)\/gateway|amqp\/(?!model|admin))/.test(path)
    assert.deepEqual(
      wrongImports((path, target) => isWireFormat(path) && isForeign(target)),
      [],
    )
    const example = filesBelow('test/gateways').filter((path) => /\/line-(?!client)\w+\.ts$/.test(path))
    assert.notDeepEqual(example, [])
    const imported = example.flatMap((path) =>
      readSource(path).modules.map((name) => name.replace('#ternmq', 'src')),
    )
    assert.deepEqual(
      imported.filter(
        (name) => isForeign(name) || !['model', 'module.ts'].includes(placeOf(name)?.part ?? 'model'),
      ),
      [],
    )
  })

  it('names the optional modules only in the list of the server and in the generated index', () => {
    const importing = products.filter(
      ({ layer, local }) =>
        layer === 'server' && local.some((each) => placeOf(each) && placeOf(each)?.module !== 'rocketmq'),
    )
    assert.deepEqual(importing.map(({ path }) => path).sort(), [
      'src/server/generated/index.ts',
      'src/server/generated/lazy-index.ts',
      'src/server/modules.ts',
    ])
  })

  it('has at most 15 folders in a folder, a short broker.ts, and a README of a page for each part', () => {
    const children = new Map<string, Set<string>>()
    for (const { path } of sources)
      for (
        let folder = dirname(path);
        dirname(folder) !== 'src' && folder !== 'src';
        folder = dirname(folder)
      )
        children.set(dirname(folder), (children.get(dirname(folder)) ?? new Set<string>()).add(folder))
    assert.deepEqual(
      [...children].filter(([, { size }]) => size > 15).map(([folder]) => folder),
      [],
    )
    assert.ok(readSource('src/broker/broker.ts').text.split('\n').length <= 300)
    const wordsOf = (path: string): number => readFileSync(join(root, path), 'utf8').split(/\s+/).length
    const parts = [
      ...coreFolders.map((name) => `broker/${name}`),
      ...Object.keys(layers).filter((layer) => layer.startsWith('modules/')),
    ]
    assert.deepEqual(
      parts.filter((part) => wordsOf(`src/${part}/README.md`) > README_WORDS_MAX),
      [],
    )
    assert.ok(wordsOf('CONTRIBUTING.md') <= 1500)
  })

  it('has no import cycles, including types', () => {
    assert.deepEqual(cyclesOf(new Map(sources.map(({ local, path }) => [path, local]))), [])
  })

  it('has no cycles between sibling folders', () => {
    const imports = new Map<string, Set<string>>()
    for (const { local, path } of sources.filter((source) => isProduct(source.path)))
      for (const [from, to] of local.flatMap((target) => siblingsOf(path, target)))
        imports.set(from, (imports.get(from) ?? new Set<string>()).add(to))
    assert.ok(imports.get('src/store/recovery')?.has('src/store/commit-log'))
    assert.deepEqual(cyclesOf(imports), [])
  })

  it('imports RocketmqGateway only in its own layer', () => {
    const importing = sources.filter(
      ({ local, path }) =>
        isProduct(path) && local.includes('src/modules/rocketmq/remoting/rocketmq-gateway.ts'),
    )
    assert.deepEqual([...new Set(importing.map(({ layer }) => layer))], ['modules/rocketmq'])
  })

  it('accesses time, random numbers, files, sockets and the process only in base/host and server', () => {
    const wrong = sources.filter(isPure).flatMap(({ path, text, modules }) => {
      const lines = text.split('\n')
      const names = lines.flatMap((line, index) =>
        impureNames.test(code(line)) ? [`${path}:${index + 1} ${line.trim()}`] : [],
      )
      const imports = modules.filter((name) => name.startsWith('node:') && !pureModules.has(name))
      return [...names, ...imports.map((name) => `${path} imports ${name}`)]
    })
    assert.deepEqual(wrong, [])
  })

  it('gets the start of a queue and the visibility of transactions from a QueueView', () => {
    const wrong = belowViews.flatMap(({ allowed, names }) =>
      sources
        .filter(({ path }) => !isTest(path) && !path.includes('/test-kit/'))
        .filter(({ path, text }) => names.test(text) && !allowed.some((each) => each.test(path)))
        .map(({ path, text }) => `${path} uses ${names.exec(text)?.[0]}`),
    )
    assert.deepEqual(wrong, [])
  })

  it('imports no packages in the core layers', () => {
    const wrong = sources
      .filter(({ path, layer }) => !withPackages.includes(layer) && !isTest(path))
      .flatMap(({ path, modules }) =>
        modules.filter((name) => !name.startsWith('node:')).map((name) => `${path} imports ${name}`),
      )
    assert.deepEqual(wrong, [])
  })

  it('follows the rules for exports and names', () => {
    const wrong = sources.flatMap(({ path, text }) => {
      const faults = [
        /^export default/m.test(text) && 'a default export',
        /^export \* from/m.test(text) && !path.endsWith('/index.ts') && 'a barrel',
        /@ts-(ignore|nocheck|expect-error)/.test(text) && 'a disabled check',
        /\bas (any|unknown as)\b|: any\b|<any>/.test(text.split('\n').map(code).join('\n')) && 'any',
        /\b(TODO|FIXME|XXX)\b(?! \(#\d+\))/.test(text) && 'a TODO without an issue number',
        /(^|\/)(utils|helpers|common|types)\.ts$/.test(path) && 'a file without a clear purpose',
      ]
      return faults.filter((fault) => fault !== false).map((fault) => `${path}: ${fault}`)
    })
    assert.deepEqual(wrong, [])
  })

  it('spreads no list into push, unshift, max or min, which overflows the stack: see base/lists.ts', () => {
    const spread = /(\.push|\.unshift|Math\.max|Math\.min)\(\s*([^(){}[\]]*,\s*)?\.\.\./
    const wrong = sources.filter(({ path, text }) => !isTest(path) && spread.test(text))
    assert.deepEqual(
      wrong.map(({ path }) => path),
      [],
    )
  })

  it('has a changelog in the format of keepachangelog.com', () => {
    const text = readFileSync(join(root, 'CHANGELOG.md'), 'utf8')
    assert.match(text, /^# Changelog\n/)
    for (const heading of text.match(/^## .*$/gm) ?? [])
      assert.match(heading, /^## \[\d+\.\d+\.\d+\] - (Unreleased|\d{4}-\d\d-\d\d)$/)
    for (const heading of text.match(/^### .*$/gm) ?? []) {
      assert.match(heading, /^### (Upgrade notes|Added|Changed|Deprecated|Removed|Fixed|Security)$/)
    }
  })

  it('names only released versions of TernMQ, as does the manual', () => {
    const read = (path: string): string => readFileSync(join(root, path), 'utf8')
    const released = [...read('CHANGELOG.md').matchAll(/^## \[(.*?)\]/gm)].map(([, version]) => version)
    assert.deepEqual(released.slice(-3), ['0.12.0', '0.2.0', '0.1.0'])
    const pages = [
      ...readdirSync(root).filter((name) => name.endsWith('.md')),
      ...filesBelow('docs', '.md').filter((path) => !path.startsWith('docs/api/')),
    ]
    const files = [
      ...sources.filter(({ path }) => !isTest(path)),
      ...pages.map((path) => ({ path, text: read(path) })),
    ]
    const wrong = files.flatMap(({ path, text }) =>
      [...text.replace(OTHER_VERSIONS, '').matchAll(VERSION)]
        .filter(([version]) => !released.includes(version))
        .map(([version]) => `${path}: ${version}`),
    )
    assert.deepEqual(wrong, [])
  })

  it('prints its largest files and functions', (t) => {
    const files = sources
      .filter(({ path }) => !isTest(path))
      .map(({ path, text }) => ({ path, lines: text.split('\n').length }))
    for (const { path, lines } of largest(files)) t.diagnostic(`${lines} lines: ${path}`)
    const functions = sources
      .filter(({ path }) => !isTest(path))
      .flatMap(({ path, text }) => functionsOf(path, text))
    for (const { path, lines } of largest(functions)) t.diagnostic(`${lines} lines: ${path}`)
    assert.ok(files.length > 0)
  })
})

function wrongImports(isWrong: (path: string, target: string) => boolean): string[] {
  return products.flatMap(({ local, path }) =>
    local.filter((target) => isWrong(path, target)).map((target) => `${path} imports ${target}`),
  )
}

/** The module of a file, and its first folder or file in there. The contract is no module. */
function placeOf(path: string): { module: string; part: string } | undefined {
  const [, module, part] = /^src\/modules\/(?!contract\/)([\w-]+)\/([\w.-]+)/.exec(path) ?? []
  return module && part ? { module, part } : undefined
}

function findRoot(from: string): string {
  return existsSync(join(from, 'package.json')) ? from : findRoot(dirname(from))
}

function filesBelow(folder: string, ending = '.ts'): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name).replaceAll('\\', '/'))
    .sort()
}

function readSource(path: string): Source {
  const text = readFileSync(join(root, path), 'utf8')
  const imported = [
    ...text.matchAll(/(?:^|\n)\s*(?:import|export)\s[^'"`;]*?from\s+'([^']+)'|\bimport\('([^']+)'\)/g),
  ].map(([, named, dynamic]) => named ?? dynamic ?? '')
  return {
    path,
    layer: layerOf(path),
    text,
    local: imported
      .filter((name) => name.startsWith('.'))
      .map((name) => normalize(join(dirname(path), name)).replaceAll('\\', '/')),
    modules: imported.filter((name) => !name.startsWith('.')),
  }
}

function layerOf(path: string): string {
  const [, first = '', second = ''] = path.split('/')
  return first === 'modules' ? `${first}/${second}` : first
}

function isTest(path: string): boolean {
  return /\.(test|contract)\.ts$/.test(path) || /\/test-[a-z-]+\.ts$/.test(path)
}

function isProduct(path: string): boolean {
  return !/\.(test|contract)\.ts$/.test(path) && !path.includes('/test-kit/')
}

function isPure({ path, layer }: Source): boolean {
  return layer !== 'server' && !path.startsWith('src/base/host/') && !isTest(path)
}

/** Removes strings and comments from a line. */
function code(line: string): string {
  return line.replace(/'(?:[^'\\]|\\.)*'|`[^`]*`/g, "''").replace(/\/\/.*$|^\s*\*.*$|\/\*.*?\*\//g, '')
}

/** Returns the folders in which two paths part, or nothing if one file is in their common folder. */
function siblingsOf(one: string, other: string): [string, string][] {
  const [from, to] = [dirname(one).split('/'), dirname(other).split('/')]
  const depth = from.findIndex((name, index) => name !== to[index]) + 1
  return depth === 0 || depth > to.length
    ? []
    : [[from.slice(0, depth).join('/'), to.slice(0, depth).join('/')]]
}

/** Returns each cycle once, as a list of paths that ends with the first one. */
function cyclesOf(imports: ReadonlyMap<string, Iterable<string>>): string[] {
  const done = new Set<string>()
  const found: string[] = []
  const visit = (path: string, trail: readonly string[]): void => {
    const seen = trail.indexOf(path)
    if (seen >= 0) found.push([...trail.slice(seen), path].map((each) => relative('src', each)).join(' -> '))
    if (seen >= 0 || done.has(path)) return
    for (const next of imports.get(path) ?? []) visit(next, [...trail, path])
    done.add(path)
  }
  for (const path of imports.keys()) visit(path, [])
  return found
}

/**
 * Finds functions and methods by the indentation of their braces, which the formatter guarantees.
 */
function functionsOf(path: string, text: string): { path: string; lines: number }[] {
  const found: { path: string; lines: number }[] = []
  const open: { indent: number; line: number; name: string }[] = []
  for (const [index, line] of text.split('\n').entries()) {
    const indent = line.length - line.trimStart().length
    const top = open.at(-1)
    if (top && indent === top.indent && /^\s*\}/.test(line)) {
      found.push({ path: `${path} ${top.name}`, lines: index - top.line + 1 })
      open.pop()
    }
    const [, name] =
      /^\s*(?:export )?(?:async )?(?:function |static |readonly |get |set )*(#?[\w$]+)(?:<[^>]*>)?(?: = (?:async )?)?\(.*\{$/.exec(
        line,
      ) ?? []
    if (name && !['if', 'for', 'while', 'switch', 'catch', 'describe', 'it'].includes(name))
      open.push({ indent, line: index, name })
  }
  return found
}

function largest<Item extends { lines: number }>(items: readonly Item[]): Item[] {
  return [...items].sort((a, b) => b.lines - a.lines).slice(0, 8)
}
