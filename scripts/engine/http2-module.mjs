// Builds http2.wasm: nghttp2 with its glue.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { fail, outputOf } from '../tool.mjs'
import { cratesOf } from './crates.mjs'

const GLUE = 'engine/http2'

/** The versions of Debian 12, with the commands that print them. */
const PINNED = [
  ['clang', 'Debian clang version 14.0.6', 'clang', '--version'],
  ['lld', 'Debian LLD 14.0.6', 'wasm-ld', '--version'],
  ['wasi-libc', '0.0~git20220510.9886d3d-2', 'dpkg-query', '--show', `--showformat=\${Version}`, 'wasi-libc'],
]

export function requireClang() {
  for (const [name, wanted, tool, ...args] of PINNED) {
    const [found] = outputOf(tool, args).split('\n')
    if (found !== wanted) fail(`${name} must be "${wanted}", got "${found}". See engine/README.md`)
  }
  // this version of clang has no option against that
  const optimizer = outputOf('clang', ['-print-prog-name=wasm-opt'])
  if (isAbsolute(optimizer)) fail(`clang would change the module with ${optimizer}. Build without binaryen`)
}

export function buildHttp2(work) {
  const crate = cratesOf(GLUE)['libnghttp2-sys']
  const library = join(crate.folder, 'nghttp2/lib')
  const [, version] = crate.version.split('+')
  const number = version.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)
  mkdirSync(join(work, 'nghttp2'))
  writeFileSync(
    join(work, 'nghttp2/nghttp2ver.h'),
    `#define NGHTTP2_VERSION "${version}"\n#define NGHTTP2_VERSION_NUM ${number}\n`,
  )
  const built = join(work, 'http2.wasm')
  outputOf('clang', [
    ...['--target=wasm32-wasi', '-O3', '-flto', '-Wall', '-Werror', '-mexec-model=reactor', '-o', built],
    ...['-DHAVE_ARPA_INET_H', '-DNGHTTP2_STATICLIB', `-I${work}`, `-I${library}/includes`],
    // the folder would be in the texts of assertions
    `-ffile-prefix-map=${library}=nghttp2`,
    // with the stack first, its overflow traps instead of changing data
    '-Wl,--stack-first,--strip-debug',
    ...sourcesIn(GLUE),
    ...sourcesIn(library).filter((path) => !path.endsWith('nghttp2_time.c')),
  ])
  return readFileSync(built)
}

function sourcesIn(folder) {
  const names = readdirSync(folder).filter((name) => name.endsWith('.c'))
  return names.sort().map((name) => join(folder, name))
}
