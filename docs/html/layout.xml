<doxygenlayout version="1.0">
  <!-- What stands at the left. -->
  <navindex>
    <tab type="mainpage" title="Introduction"/>
    <tab type="pages" title="Manual"/>
    <tab type="classlist" title="C++ classes"/>
    <tab type="user" url="@ref supervisorring" title="C++ functions"/>
  </navindex>
  <!-- What a class is for comes first, then its members. -->
  <class>
    <includes/>
    <detaileddescription title="Description"/>
    <memberdecl>
      <nestedclasses/>
      <publictypes/>
      <publicmethods title="Functions"/>
      <publicstaticmethods/>
      <publicattributes title="Fields"/>
      <protectedtypes/>
      <protectedmethods title="Functions for derived classes"/>
      <protectedstaticmethods title="Static functions for derived classes"/>
      <friends/>
      <membergroups/>
    </memberdecl>
    <memberdef>
      <typedefs title="Types"/>
      <enums title="Enumerations"/>
      <constructors title="Constructors"/>
      <functions title="Functions in detail"/>
      <variables title="Fields in detail"/>
    </memberdef>
  </class>
  <file>
    <detaileddescription title="Description"/>
    <memberdecl>
      <classes/>
      <defines/>
      <typedefs/>
      <enums/>
      <functions/>
      <variables/>
      <membergroups/>
    </memberdecl>
    <memberdef>
      <defines/>
      <typedefs/>
      <enums/>
      <functions/>
      <variables/>
    </memberdef>
  </file>
  <namespace>
    <memberdecl>
      <functions/>
      <enums/>
      <typedefs/>
      <variables/>
      <membergroups/>
    </memberdecl>
    <memberdef>
      <functions/>
      <enums/>
      <typedefs/>
      <variables/>
    </memberdef>
  </namespace>
</doxygenlayout>
