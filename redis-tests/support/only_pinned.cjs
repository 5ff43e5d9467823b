// Preloaded by node_packages.py: require() finds packages only below NODE_PATH. Node itself would
// prefer a node_modules folder above the checkout, and would fall back to the global folders.
"use strict";

const Module = require("module");

const findPath = Module._findPath;
const isPinned = (folder) => folder.startsWith(process.env.NODE_PATH);

Module._findPath = (request, folders, ...rest) => {
  const isPackage = !/^[./]/.test(request);
  return findPath(request, isPackage ? folders.filter(isPinned) : folders, ...rest);
};
