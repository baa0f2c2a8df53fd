// Fails if the sources import each other in a cycle, between files or between folders. Imports of types and lazy imports count.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'

const extension = /(\.d)?\.tsx?$/

const importsOf = (file) =>
  ts
    .preProcessFile(readFileSync(file, 'utf8'))
    .importedFiles.filter(({ fileName }) => fileName.startsWith('.'))
    .map(({ fileName }) => [file.replace(extension, ''), join(dirname(file), fileName)])

const reportCycles = (edges) => {
  const visited = new Set()
  const visit = (node, path) => {
    if (path.includes(node)) {
      console.error(
        `import cycle: ${[...path.slice(path.indexOf(node)), node].join(' → ')}; move what is shared into a file or folder below`,
      )
      process.exitCode = 1
    }
    if (visited.has(node)) return
    visited.add(node)
    const targets = new Set(edges.filter(([from, to]) => from === node && to !== node).map(([, to]) => to))
    for (const target of targets) visit(target, [...path, node])
  }
  for (const [from] of edges) visit(from, [])
}

const sources = readdirSync('src', { recursive: true }).filter((name) => extension.test(name))
const imports = sources.flatMap((name) => importsOf(join('src', name)))
reportCycles(imports)
reportCycles(imports.map(([from, to]) => [dirname(from), dirname(to)]))
