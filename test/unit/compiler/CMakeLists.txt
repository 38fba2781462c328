# What the compilers and CMake say about a user's mistakes.
find_program(SR_CLANG NAMES clang++-22 clang++)
if(NOT SR_CLANG)
  set(SR_CLANG clang++)
endif()
add_test(NAME diagnostics COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/diagnostics.sh ${CMAKE_CXX_COMPILER}
  -I${Boost_INCLUDE_DIRS})
add_test(NAME diagnostics_clang COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/diagnostics.sh ${SR_CLANG}
  -ferror-limit=0 -I${Boost_INCLUDE_DIRS})
add_test(NAME old_boost COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/old_boost.sh ${PROJECT_BINARY_DIR})
add_test(NAME statics COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/statics.sh ${CMAKE_CXX_COMPILER}
  -I${Boost_INCLUDE_DIRS})
sr_schedule(diagnostics diagnostics_clang old_boost statics EVERY 2)
add_test(NAME exports COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/exports.sh $<TARGET_FILE:ringnode>)
sr_schedule(exports MAIN)
