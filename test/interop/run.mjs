// The interop suite: runs official clients from the package registries against a broker. See
// README.md.
import { buildAll, checkTools } from './runner/build.mjs'
import { choose, list, optionsOf, unknownName } from './runner/choice.mjs'
import { execute } from './runner/execution.mjs'
import { lies } from './runner/lies.mjs'
import { suites, variants } from './runner/suites.mjs'
import { targetKinds } from './runner/targets.mjs'

const help = `npm run test:interop -- [options]
  --target KIND    ${targetKinds.join(' or ')} (default: ternmq)
  --only a,b       run only these suites
  --check a,b      run only these checks
  --part K/N       run only the K-th of N parts of the suites
  --short          leave out the variants of other suites, stores that were stopped cleanly,
                   cli with RocketMQ, and plain gRPC in suites that also have TLS; CI does
  --jobs N         number of suites that run at the same time (default: 2)
  --lie NAME       put a proxy with this error in front of the target, to see which checks detect it
  --record         write the output of mqadmin to the transcripts instead of comparing it;
                   with --target rocketmq, also write the calls of gRPC suites to test/vectors/grpc
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Variants: ${variants.join(' ')}
Errors for --lie: ${Object.keys(lies).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const options = optionsOf('test:interop', {
  lie: { type: 'string' },
  record: { type: 'boolean', default: false },
})
if (options?.help) process.stdout.write(help)
else process.exitCode = options ? await main() : 2

/** @returns exit code */
function main() {
  const chosen = choose({
    options,
    suites,
    targetKinds,
    runsByDefault: ({ name, isOptional }) => !isOptional && !(options.short && variants.includes(name)),
    otherProblem: unknownName('--lie', list(options.lie ?? ''), Object.keys(lies)),
  })
  if (!chosen) return 2
  const prepare = async (dir) => {
    await checkTools()
    await buildAll(dir)
  }
  return execute({
    name: 'interop',
    options,
    chosen,
    prepare,
    more: { lie: options.lie, record: options.record },
  })
}
