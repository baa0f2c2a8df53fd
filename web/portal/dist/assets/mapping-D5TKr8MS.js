import{y as e}from"./index-Ch8QFvhk.js";var t=e=>(e??[]).map(e=>`${e.remote} = ${e.local}`).join(`
`),n=t=>e(t).map(e=>{let t=e.lastIndexOf(`=`);return{remote:e.slice(0,t).trim(),local:e.slice(t+1).trim()}}),r=e=>Object.entries(e??{}).flatMap(([e,t])=>[t].flat().map(t=>`${e} = ${t}`)).join(`
`),i=(t,n)=>{let r=Object.fromEntries(Object.keys(n??{}).map(e=>[e,null]));for(let n of e(t)){let e=n.indexOf(`=`),t=n.slice(0,Math.max(e,0)).trim();r[t]=[...r[t]??[],n.slice(e+1).trim()]}return r},a=e=>/^[\w.-]+$/.test(e)&&/[^.]/.test(e)?e:`~${btoa(String.fromCharCode(...new TextEncoder().encode(e))).replace(/\+/g,`-`).replace(/\//g,`_`).replace(/=+$/,``)}`,o=t=>(t??[]).map(t=>e(r(t.bound_claims)).map(e=>`${t.client_id}: ${e}`).join(`
`)).join(`

`),s=e=>{let t=[],n;for(let r of e.split(`
`).map(e=>e.trim())){let[,e=``,i=r]=/^(\S+):\s+(.*)$/.exec(r)??[];r&&e!==n&&t.push({client_id:e,conditions:[]}),r&&t[t.length-1].conditions.push(i),n=r?e:void 0}return t.map(({client_id:e,conditions:t})=>({client_id:e,bound_claims:i(t.join(`
`))}))};export{a,o as i,r as n,n as o,s as r,t as s,i as t};