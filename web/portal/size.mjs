// Fails when the first load has grown beyond its budget: what index.html names and what
// that imports at once, as the server compresses it. And when a part of Mantine is used
// without its styles, or a text's key is cast, which no compiler sees.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'

const budget = 258_000 // bytes

const files = new Set()
const add = (text) => {
  for (const [, name] of text.matchAll(/\/([\w.-]+\.(?:js|css|svg))\b/g)) {
    if (files.has(name)) continue
    files.add(name)
    if (name.endsWith('.js'))
      add(
        [
          ...read(name)
            .toString()
            .matchAll(/(?:^|[;}])import(?:[\w*{}\s,$]+from)?["']([^"']+)["']/g),
        ]
          .map((m) => m[1])
          .join('\n'),
      )
  }
}
const read = (name) => readFileSync(`dist/assets/${name}`)
add(readFileSync('dist/index.html', 'utf8'))
const load = [...files].reduce((sum, name) => sum + gzipSync(read(name), { level: 9 }).length, 0)
console.log(`first load: ${load} bytes compressed in ${files.size} files, at most ${budget}`)
if (load > budget) process.exit(1)

const styles = readFileSync('src/styles.ts', 'utf8')
const sources = readdirSync('src', { recursive: true })
  .filter((f) => f.endsWith('.tsx'))
  .map((f) => readFileSync(`src/${f}`, 'utf8'))
  .join('\n')
// A cast would hide a missing text from the compiler.
if (/ as Key\b(?!\[)/.test(sources)) {
  console.log('a text is named with "as Key"; give its variable parts a literal type instead')
  process.exit(1)
}
const parts = [...sources.matchAll(/import \{([^}]*)\} from '@mantine\/core'/g)].flatMap((m) => m[1].split(',').map((n) => n.trim()))
const bare = new Set(parts.filter((n) => existsSync(`node_modules/@mantine/core/styles/${n}.css`) && !styles.includes(`/${n}.css`)))
if (bare.size) {
  console.log(`src/styles.ts lacks the styles of ${[...bare].join(', ')}`)
  process.exit(1)
}
