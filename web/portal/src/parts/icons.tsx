// These 20 by 20 line icons are defined here because an icon package would be larger than the portal.
const icon = (path: string) => () => (
  <svg className="icon" width="20" height="20" viewBox="0 0 20 20" aria-hidden="true">
    <path d={path} />
  </svg>
)
const circle = (x: number, y: number, r: number) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`
const box = (x: number, y: number, width: number, height: number) =>
  `M${x + 1.5} ${y}h${width - 3}q1.5 0 1.5 1.5v${height - 3}q0 1.5-1.5 1.5h${3 - width}q-1.5 0-1.5-1.5v${3 - height}q0-1.5 1.5-1.5`

export const Ban = icon(`${circle(10, 10, 7.25)}M5 5l10 10`)
export const Brackets = icon('M6 6l-4 4 4 4M14 6l4 4-4 4M11.5 4l-3 12')
export const Card = icon(`${box(2, 4, 16, 12)}${circle(7, 8.5, 1.5)}M4.5 13q2.5-2.5 5 0M12 8h3.5M12 11.5h3.5`)
export const Caution = icon('M10 3 2.5 16.5h15zM10 8v4M10 14.2v.1')
export const Door = icon('M8 3H4v14h4M12 6l4 4-4 4M16 10H8')
export const House = icon('M3 9l7-6 7 6v8h-4.5v-5h-5v5H3z')
export const Key = icon(`${circle(6.5, 13.5, 3.5)}M9 11l7.5-7.5M14.5 5.5 17 8M12 8l2 2`)
export const Lens = icon(`${circle(9, 9, 5.5)}M13 13l4 4`)
export const Lock = icon(`${box(4, 9, 12, 8.5)}M6.5 9V6.5a3.5 3.5 0 0 1 7 0V9M10 12.5V14`)
export const Person = icon(`${circle(10, 6.5, 3.5)}M3.5 17c.6-3 3.2-4.5 6.5-4.5s5.9 1.5 6.5 4.5`)
export const Plug = icon('M7.5 2.5V6M12.5 2.5V6M5 6h10v3a5 5 0 0 1-10 0zM10 14v3.5')
export const Pulse = icon('M2 10h3.5L8 3.5l4 13 2.5-6.5H18')
export const Robot = icon(`${box(4, 6.5, 12, 10)}M10 6.5V3H8M7.5 10.5V12M12.5 10.5V12M1.5 11.5H4M16 11.5h2.5`)
export const Servers = icon(`${box(2.5, 3, 15, 6)}${box(2.5, 11, 15, 6)}M5.5 6H6M5.5 14H6`)
export const Shield = icon('M10 2.5 3.5 5v5c0 3.5 2.5 6 6.5 7.5 4-1.5 6.5-4 6.5-7.5V5zM7.5 10l2 2 3-4')
export const Sliders = icon(`${circle(7, 6, 2)}${circle(13, 14, 2)}M2.5 6H5M9 6h8.5M2.5 14H11M15 14h2.5`)
export const Sun = icon(`${circle(10, 10, 3.5)}M10 1.5v2M10 16.5v2M1.5 10h2M16.5 10h2M4 4l1 1M15 15l1 1M16 4l-1 1M5 15l-1 1`)
export const Terminal = icon(`${box(2.5, 3.5, 15, 13)}M6 8l2.5 2L6 12M10.5 12.5H14`)
export const Tiles = icon(box(3, 3, 5.5, 5.5) + box(11.5, 3, 5.5, 5.5) + box(3, 11.5, 5.5, 5.5) + box(11.5, 11.5, 5.5, 5.5))
