// Builds nghttp2 with its glue (engine/README.md) into engine/http2.wasm, or into the file that is its argument.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

const GLUE = 'engine/http2'
const sourcesIn = (dir) => readdirSync(dir).flatMap((name) => (name.endsWith('.c') ? [join(dir, name)] : []))

const { packages } = JSON.parse(
  execFileSync('cargo', ['metadata', '--locked', '--format-version=1'], { cwd: GLUE, encoding: 'utf8' }),
)
const crate = packages.find(({ name }) => name === 'libnghttp2-sys')
const library = join(dirname(crate.manifest_path), 'nghttp2/lib')
const [, version] = crate.version.split('+')
const number = version.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)

const folder = mkdtempSync(join(tmpdir(), 'ternmq-http2-'))
try {
  mkdirSync(join(folder, 'nghttp2'))
  writeFileSync(
    join(folder, 'nghttp2/nghttp2ver.h'),
    `#define NGHTTP2_VERSION "${version}"\n#define NGHTTP2_VERSION_NUM ${number}\n`,
  )
  const built = join(folder, 'http2.wasm')
  const args = [
    ...['--target=wasm32-wasi', '-O3', '-flto', '-Wall', '-Werror', '-mexec-model=reactor', '-o', built],
    ...['-DHAVE_ARPA_INET_H', '-DNGHTTP2_STATICLIB', `-I${folder}`, `-I${library}/includes`],
    // the folder would be in the texts of assertions
    `-ffile-prefix-map=${library}=nghttp2`,
    // with the stack first, its overflow traps instead of changing data
    '-Wl,--stack-first,--strip-debug',
    ...sourcesIn(GLUE),
    ...sourcesIn(library).filter((path) => !path.endsWith('nghttp2_time.c')),
  ]
  execFileSync(process.env.CC ?? 'clang', args, { stdio: 'inherit' })
  writeFileSync(process.argv[2] ?? 'engine/http2.wasm', readFileSync(built))
} finally {
  rmSync(folder, { recursive: true })
}
