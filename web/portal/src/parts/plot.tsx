import { Group, Text, useComputedColorScheme } from '@mantine/core'
import { useEffect, useRef } from 'react'
import uPlot from 'uplot'

/** Line is one data series. A value is null where there was no measurement. */
export type Line = { name: string; values: (number | null)[] }

// alone finds points without neighbours. They form no line, so they are drawn as dots.
const alone = (plot: uPlot, series: number) => {
  const values = plot.data[series]
  return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null)
}
const colours = [
  '--mantine-primary-color-filled',
  '--mantine-color-orange-filled',
  '--mantine-color-blue-filled',
  '--mantine-color-grape-filled',
  '--mantine-color-red-filled',
  '--mantine-color-yellow-filled',
]

/**
 * Plot charts the last few minutes, with x in seconds and y starting at zero. The latest values also appear as text
 * below the chart.
 */
export const Plot = ({
  x,
  lines,
  show,
  label,
  height = 150,
}: {
  x: number[]
  lines: Line[]
  show: (n: number) => string
  label: string
  height?: number
}) => {
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(undefined)
  const scheme = useComputedColorScheme('light')
  const names = lines.map((l) => l.name).join('\n')
  useEffect(() => {
    const at = box.current!
    const colour = (name: string) => getComputedStyle(at).getPropertyValue(name)
    const axis = { stroke: colour('--mantine-color-dimmed'), grid: { stroke: colour('--mantine-color-default-border'), width: 1 } }
    plot.current = new uPlot(
      {
        width: at.clientWidth,
        height,
        cursor: { show: false },
        legend: { show: false },
        scales: {
          x: { range: (_, min, max) => (max ? [Math.min(min, max - 10), max] : [null, null]) },
          y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] },
        },
        axes: [
          {
            ...axis,
            space: 90,
            values: (_, ticks) => ticks.map((s) => new Date(s * 1000).toLocaleTimeString(document.documentElement.lang)),
          },
          { ...axis, size: 70, values: (_, ticks) => ticks.map(show) },
        ],
        series: [
          {},
          ...names.split('\n').map((_, i) => ({
            stroke: colour(colours[i % colours.length]),
            width: 2,
            spanGaps: true,
            points: { show: true, size: 5, filter: alone },
          })),
        ],
      },
      [[], ...names.split('\n').map(() => [])],
      at,
    )
    const resized = new ResizeObserver(() => plot.current?.setSize({ width: at.clientWidth, height }))
    resized.observe(at)
    return () => {
      resized.disconnect()
      plot.current?.destroy()
    }
  }, [height, names, show, scheme])
  useEffect(() => plot.current?.setData([x, ...lines.map((l) => l.values)]), [x, lines, scheme])
  const last = (values: Line['values']) => {
    const known = values.filter((v) => v !== null)
    return known.length ? show(known.at(-1)!) : '–'
  }
  return (
    <figure style={{ margin: 0 }} aria-label={label}>
      <div ref={box} aria-hidden style={{ minHeight: height }} />
      <Group component="figcaption" gap="0 1rem">
        {lines.map((l, i) => (
          <Text key={l.name} size="xs">
            <span aria-hidden style={{ color: `var(${colours[i % colours.length]})` }}>
              ■
            </span>{' '}
            {l.name} {last(l.values)}
          </Text>
        ))}
      </Group>
    </figure>
  )
}
