# They find the library's symbols in the program that loads them.
foreach(workers counter visits)
  add_library(${workers} MODULE ${workers}.cpp)
  target_link_libraries(${workers} PRIVATE supervisorring::worker)
endforeach()

add_executable(embedded embedded.cpp)
target_link_libraries(embedded PRIVATE supervisorring::cnode)

# libtenant_db.so and the unit test of its worker, where SQLite is installed.
find_package(SQLite3)
if(SQLite3_FOUND)
  add_library(tenant_db MODULE tenant_db.cpp)
  target_link_libraries(tenant_db PRIVATE supervisorring::worker ${SQLite3_LIBRARY})
  if(SUPERVISORRING_TESTS)
    find_package(GTest REQUIRED)
    add_executable(tenant_db_test tenant_db_test.cpp)
    target_link_libraries(tenant_db_test
      PRIVATE supervisorring::cnode sqlite3 GTest::gtest_main)
  endif()
endif()
