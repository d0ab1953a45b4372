#!/usr/bin/env node
// Uses old syntax and no static imports, so that old Node.js versions print this message instead
// of a syntax error.
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (process.pid === 1) {
  // Exit on signals explicitly, because a container's process 1 ignores those that have no handler.
  const endAt = (signal: NodeJS.Signals, exitCode: number): void => {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(exitCode)
    })
  }
  endAt('SIGINT', 130)
  endAt('SIGTERM', 143)
}
if (major < 20 || (major === 20 && minor < 19)) {
  process.stderr.write(`ternmq: Node.js ${process.versions.node} is too old: install 20.19 or newer\n`)
  process.exitCode = 1
} else if (/^(-V|--version)$/.test(process.argv.slice(2).join(' '))) {
  void import('../base/release.ts').then(({ RELEASE }) => process.stdout.write(`${RELEASE.version}\n`))
} else {
  void import('./bundled-program.ts').then(({ loadBundledProgram }) =>
    loadBundledProgram(new URL('.', import.meta.url)).runCli(process.argv.slice(2)),
  )
}
