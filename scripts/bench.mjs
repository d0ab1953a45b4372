// `npm run bench -- NAME [options]` runs one of the programs in bench/. Without a name: the
// comparison with Apache RocketMQ.
import { readdirSync, readFileSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { runProgram } from './run-program.mjs'

const names = readdirSync('bench')
  .filter((file) => file.endsWith('.ts'))
  .map((file) => file.slice(0, -'.ts'.length))
const others = names.filter((each) => each !== 'run').join(', ')
const words = process.argv.slice(2)
const name = words[0] === undefined || words[0].startsWith('-') ? 'run' : words.shift()
if (!names.includes(name)) {
  process.stderr.write(
    `There is no bench ${name}. Benches: ${others}; none for the comparison with RocketMQ.\n`,
  )
  process.exitCode = 2
} else if (words.includes('--help')) await printHelp()
else {
  // the same limit on every machine, or the garbage collector makes the ratios of the gate differ
  if (name === 'gate') setFlagsFromString('--max-old-space-size=2048')
  const help = ['npm run bench --', ...(name === 'run' ? [] : [name]), '--help'].join(' ')
  await runProgram({ file: `dist/bench/${name}.js`, args: words, help: `${help}. Benches: ${others}` })
}

/** Some benches have no help of their own. Their first comment says what they do. */
async function printHelp() {
  const source = readFileSync(`bench/${name}.ts`, 'utf8')
  if (/options\.help|runParts/.test(source)) {
    await runProgram({ file: `dist/bench/${name}.js`, args: ['--help'] })
  } else {
    const about = source.slice(0, source.indexOf('\nimport ')).replaceAll(/^\/\/ ?/gm, '')
    const options = [...source.matchAll(/'?([a-z-]+)'?: \{ type: '(string|boolean)'/g)]
    const usage = options.map(([, option, type]) => ` [--${option}${type === 'string' ? ' VALUE' : ''}]`)
    process.stdout.write(`npm run bench -- ${name}${usage.join('')}\n\n${about}\n`)
  }
  if (name === 'run') process.stdout.write(`\nOther benches: npm run bench -- NAME [options]\n  ${others}\n`)
}
