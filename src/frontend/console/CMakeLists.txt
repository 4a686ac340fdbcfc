# Bundles web/ with esbuild, and embeds the result. docs/adr/0067-the-console.md has the reasons.
set(web ${PROJECT_SOURCE_DIR}/web)
set(built ${CMAKE_CURRENT_BINARY_DIR})
find_program(KVSTORE_ESBUILD esbuild)
find_path(KVSTORE_REACT_DIR react-dom/client.js PATHS /usr/share/nodejs NO_DEFAULT_PATH)

if(KVSTORE_ESBUILD AND KVSTORE_REACT_DIR)
  set(page ${web}/index.html)
  file(GLOB_RECURSE web_sources CONFIGURE_DEPENDS ${web}/src/*)
  set(bundle ${CMAKE_COMMAND} -E env NODE_PATH=${KVSTORE_REACT_DIR}
    ${KVSTORE_ESBUILD} ${web}/src/app.tsx --bundle --minify --target=es2021 --jsx=automatic
    --loader:.md=text --log-level=warning --define:process.env.NODE_ENV=\"production\"
    --outdir=${built})
else()
  set(advice "the web console needs the Debian packages esbuild, node-react and node-react-dom")
  # Only what ships is built with a profile.
  if(KVSTORE_PROFILE)
    message(FATAL_ERROR "${advice}")
  endif()
  message(WARNING "${advice}; building without it")
  set(page ${web}/missing.html)
  set(bundle ${CMAKE_COMMAND} -E touch app.js app.css)
endif()

set(bundled ${built}/app.js ${built}/app.js.gz ${built}/app.css ${built}/app.css.gz)
add_custom_command(OUTPUT ${bundled}
  COMMAND ${bundle}
  COMMAND gzip --best --no-name --keep --force app.js app.css
  DEPENDS ${web_sources} ${PROJECT_SOURCE_DIR}/docs/reference/runbooks.md
  COMMENT "Bundling the web console"
  VERBATIM)
configure_file(embedded.cc.in ${built}/embedded.cc @ONLY)

kvstore_module(frontend.console DEPS base http)
target_sources(kvstore_frontend_console PRIVATE ${built}/embedded.cc)
set_source_files_properties(${built}/embedded.cc PROPERTIES
  OBJECT_DEPENDS "${bundled};${page};${web}/icon.svg"
  SKIP_UNITY_BUILD_INCLUSION ON
  SKIP_PRECOMPILE_HEADERS ON)
