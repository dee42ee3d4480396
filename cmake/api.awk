# Prepares a header for Doxygen, so that the headers need none of its commands.

# Settings are described only in the generated tables: | `name` | values | default | meaning |
function read_settings(page,    line, cell) {
  while ((getline line < page) > 0)
    if (split(line, cell, / *\| */) == 6 && sub(/^`(security\.)?/, "", cell[2]) && sub(/`$/, "", cell[2])) {
      gsub(/@/, "@@", cell[5])
      setting[cell[2]] = cell[5] "<br>Values: " cell[3] ". Default: " cell[4] "."
    }
}

FNR == 1 {
  if (FILENAME ~ /\/config\.hpp$/) {
    read_settings("docs/reference/settings.md")
    read_settings("docs/reference/advanced-settings.md")
  }
  print "/// @file" # the first comment describes the header
}

/^#pragma once/ { next } # makes up for that line

# Markdown needs an empty line before a code block, and four spaces of indentation.
/^ *\/\/\/$/ { is_code = 1 }
!/^ *\/\/\/(   |$)/ { is_code = 0 }
is_code { sub(/\/\/\/   /, "///     ") }

# Omit what is self-explanatory: comparisons, deleted copies, destructors, and the hooks for CAF and the encoding.
/^ *(friend .*|auto |constexpr auto )operator(==|<=>)|= delete;|^ *(virtual )?~[a-z_]+\(|friend .*(inspect|kommander_[a-z_]+)\(/ {
  sub(/^/, "/** @private */")
}

/^[a-z_]+ response_to\(/ { $0 = $0 " ///< Names the response to this request. Only declared, for `response_of`." }

/^(struct|class) / { has_settings = $2 ~ /_(config|settings)$|^node_limits$/ }

has_settings && /^  [a-z].*;$/ && match($0, /[a-z_]+(, [a-z_]+)*( = .*|\{.*)?;$/) {
  type = substr($0, 1, RSTART - 1)
  count = split(substr($0, RSTART, RLENGTH - 1), field, /, /)
  $0 = ""
  for (i = 1; i <= count; ++i) {
    name = field[i]
    sub(/[ {].*/, "", name)
    $0 = $0 type field[i] ";" (name in setting ? " /**< " setting[name] " */" : "")
  }
}

# Doxygen would merge a comment with a trailing one on the line above, and drop the comment of a forward declaration.
above ~ /\/\/\/</ && /^ *\/\/\/ / { $0 = "/* */" $0 }
above ~ /^\/\/\/ / && /^class [a-z_]+;/ { sub(/;/, " {};") }

{
  print
  above = $0
}
